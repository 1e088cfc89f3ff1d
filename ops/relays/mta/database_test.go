package mta_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
	"postraft/ops/route/conf"
	"postraft/proxy/postcmd"
)

// configOf returns the configuration that two texts describe.
func configOf(t *testing.T, mainCF, masterCF string) *conf.Config {
	t.Helper()
	loaded, err := mta.LoadOffline(t.Context(), hosttest.PostfixConfig(t, "alias_maps =\n"+mainCF+"\n", masterCF))
	if err != nil {
		t.Fatal(err)
	}
	return loaded.Config
}

// TestDatabases ensures that each database which Postfix reads is listed once, with the command that builds it.
func TestDatabases(t *testing.T) {
	for mainCF, want := range map[string]string{
		"virtual_alias_maps = proxy:hash:/t hash:/t pcre:/p hash:relative": "postmap hash:/t",
		"alias_maps = hash:/t": "postalias hash:/t",
		"alias_database = hash:/t\nvirtual_alias_maps = hash:/t": "postalias hash:/t",
		"local_recipient_maps = hash:/t":                         "postmap hash:/t",
		"local_recipient_maps = hash:/t\nmydestination =":        "",
		"header_checks = hash:/t.stamp":                          "",
	} {
		var commands []string
		for _, database := range mta.Databases(configOf(t, mainCF, hosttest.SiteMasterCF)) {
			commands = append(commands, database.Command())
		}
		if got := strings.Join(commands, "; "); got != want {
			t.Errorf("%q: got %q, want %q", mainCF, got, want)
		}
	}
}

// TestDatabase_State ensures that a forgotten postmap(1) is reported only if the entries differ.
func TestDatabase_State(t *testing.T) {
	if _, err := os.Stat(postcmd.PostfixCommand("postmap")); err != nil {
		t.Skip("needs Postfix")
	}
	path := filepath.Join(t.TempDir(), "virtual")
	config := configOf(t, "virtual_alias_maps = hash:"+path, hosttest.SiteMasterCF)
	database := mta.Databases(config)[0]
	hosttest.WriteOldFile(t, path, "a 1\n", 0o644)
	if got := database.State(t.Context()); got != mta.NeverCompiled {
		t.Errorf("before postmap: got %v", got)
	}
	if _, err := postcmd.RunPostfix(t.Context(), config.Dir(), "postmap", nil, nil, database.Table); err != nil {
		t.Fatal(err)
	}
	compiled := time.Unix(1_700_000_000, 0)
	for _, test := range []struct {
		text    string
		newerBy time.Duration
		want    mta.DatabaseState
	}{
		{text: "a 2\n", want: mta.Current},
		{text: "a 2\n", newerBy: time.Minute, want: mta.Outdated},
		{text: "# comment\na 1\n", newerBy: time.Minute, want: mta.Touched},
	} {
		hosttest.WriteOldFile(t, path, test.text, 0o644)
		if err := errors.Join(os.Chtimes(database.Compiled, compiled, compiled), os.Chtimes(path, compiled, compiled.Add(test.newerBy))); err != nil {
			t.Fatal(err)
		}
		if got := database.State(t.Context()); got != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}

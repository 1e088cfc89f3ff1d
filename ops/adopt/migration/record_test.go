package migration

import (
	"reflect"
	"strings"
	"testing"

	"postraft/ops/postfix/cfedit"
)

const migratedRecord = `mirror hash:/m/aliases=aliases
alias_maps hash:/aliases=aliases
virtual_alias_maps proxy:hash:$config_directory/virtual=virtual
smtp/inet/relocated_maps hash:/a=b=moved
uses "relay_domains" "domains"
transport_maps hash:/own=own
undone "transport_maps" "own"
alias "mysql:/people" "people"
set "local/unix/alias_maps" "hash:/m/aliases"
set "fast_flush_domains" "hash:/m/domains a.test" "$relay_domains"
agent "/run" "/data dir" "/a.cf" "/a-adopt.cf"
except "hash:/own"
migrated
`

// TestRecord_Text ensures that a record survives being written, other line endings, and lines of a later version.
func TestRecord_Text(t *testing.T) {
	want := ParseRecord([]byte(migratedRecord))
	if !strings.HasSuffix(string(want.Bytes()), "\n"+migratedRecord) {
		t.Errorf("written as:\n%s", want.Bytes())
	}
	for _, text := range []string{
		"\ufeff" + strings.ReplaceAll(migratedRecord, "\n", "\r\n"),
		migratedRecord + "future \"a=b\"\nset \"unclosed\n# c d=e\n\nword",
	} {
		if got := ParseRecord([]byte(text)); !reflect.DeepEqual(got, want) {
			t.Errorf("%q: %+v", text, got)
		}
	}
}

// TestRecord_KeepsOriginals ensures that neither the appended lines of a second run nor the way back hides an original.
func TestRecord_KeepsOriginals(t *testing.T) {
	record := ParseRecord([]byte("alias_maps hash:/etc/aliases=a\nalias_maps hash:/m/a=a\nmirror hash:/m/a=a\nleft\n"))
	if got := record.Clone().OriginalIn("alias_maps", "a"); got != "hash:/etc/aliases" || len(record.ActiveReplacements()) > 0 {
		t.Errorf("original %q in %+v", got, record)
	}
}

// liveOf returns a configuration with these parameters and services. Two more parameters stand for the settings of the agent.
func liveOf(text string) Live {
	parameters := cfedit.ParseMain([]byte(text))
	value := func(name string) string {
		value, _ := parameters.Value(name)
		return value
	}
	return Live{
		Parameter: value,
		Master:    cfedit.ParseMaster([]byte(text)),
		Mirrors:   map[string]string{value("mirror"): "aliases"},
		Aliases:   map[string]string{value("alias"): "people"},
	}
}

const migratedSite = `config_directory = /etc
proxymap_service_name = proxymap
proxywrite_service_name = proxywrite
alias_maps = proxy:raft:aliases
virtual_alias_maps = proxy:raft:virtual
transport_maps = hash:/own
relay_domains = proxy:raft:domains
fast_flush_domains = hash:/m/domains a.test
mirror = hash:/m/aliases
alias = mysql:/people
proxymap unix - - n - 1 postraft_proxymap --standby
proxywrite unix - - n - 1 /usr/lib/postraft-proxymap
smtp inet n - n - - smtpd -o relocated_maps=proxy:raft:moved
local unix - n n - - local -o alias_maps=hash:/m/aliases
`

// TestCompare_AddedOnPurpose ensures that a file beside its raft table is not reported if it is watched or excepted.
func TestCompare_AddedOnPurpose(t *testing.T) {
	watched := ParseRecord([]byte(migratedRecord))
	watched.WatchedFiles["virtual"] = "hash:/etc/virtual"
	excepted := ParseRecord([]byte(migratedRecord))
	excepted.Excepted = []string{"hash:/etc/virtual"}
	for _, record := range []*Record{watched, excepted} {
		if got := Compare(record, liveOf(migratedSite+"virtual_alias_maps = proxy:raft:virtual hash:/etc/virtual")); len(got) > 0 {
			t.Errorf("with the record %s: %v", record.Bytes(), got)
		}
	}
}

// TestCompare ensures that each part of a migration is missed once it is undone, and that other edits are not reported.
func TestCompare(t *testing.T) {
	for line, want := range map[string]string{
		"":                     "",
		"virtual_alias_maps =": "",
		"virtual_alias_maps = proxy:raft:virtual regexp:/etc/virtual hash:/etc/other": "",
		"alias_maps = hash:/m/aliases": "",

		"smtpd_restriction_classes = mine": "",
		"smtpd_restriction_classes = mine postraft_restart\npostraft_restart = check_client_access hash:/m/a.stamp": "",
		"smtpd_restriction_classes = mine\npostraft_restart = check_client_access hash:/m/a.stamp":                  "lost the restriction class",

		"address_verify_map = proxy:raft:verify\nproxywrite unix - - n - 1 postraft_proxymap --standby --data-dir /other": "",

		"virtual_alias_maps = proxy:raft:virtual hash:/etc/virtual":   "again, beside table virtual",
		"virtual_alias_maps = lmdb:/etc/virtual proxy:raft:virtual":   "again, beside table virtual",
		"virtual_alias_maps = proxy:hash:/etc/virtual":                "main.cf names hash:/etc/virtual again",
		"virtual_alias_maps = unionmap:{lmdb:/etc/virtual}":           "names lmdb:/etc/virtual again",
		"smtp inet n - n - - smtpd -o { relocated_maps = hash:/a=b }": "master.cf names hash:/a=b again",
		"proxywrite unix - - n - 1 proxymap":                          "lost the front end",
		"proxymap unix - - n - 1 postraft_proxymap":                   "lost the option --standby",
		"address_verify_map = proxy:raft:verify":                      "--standby for proxywrite",
		"postscreen_cache_map = proxy:raft:screen":                    "--standby for proxywrite",
		"local unix - n n - - local":                                  "local/unix/alias_maps",
		"fast_flush_domains = proxy:raft:domains":                     "fast_flush_domains",
		"relay_domains = hash:/etc/domains":                           "names hash:/etc/domains again",
		"mirror =":                                                    "the mirror hash:/m/aliases is missing",
		"alias =":                                                     "lost the alias",
	} {
		got := Compare(ParseRecord([]byte(migratedRecord)), liveOf(migratedSite+line))
		if want == "" && len(got) > 0 || want != "" && (len(got) != 1 || !strings.Contains(got[0].Text, want)) {
			t.Errorf("%s: %v, want %q", line, got, want)
		}
	}
}

// TestLive_IsMigrated ensures that a record without a state counts as long as any part of its migration is in effect.
func TestLive_IsMigrated(t *testing.T) {
	const (
		replaced  = "alias_maps hash:/aliases=aliases\n"
		oldMain   = "alias_maps = hash:/aliases\n"
		oldMaster = "proxymap unix - - n - - proxymap\nproxywrite unix - - n - 1 proxymap\n"
	)
	for _, test := range []struct {
		record, restored string
		want             bool
	}{
		{replaced, oldMain, true},
		{replaced, oldMaster, true},
		{replaced, oldMain + oldMaster, false},
		{replaced + "migrated", oldMain + oldMaster, true},
		{replaced + "migrated\nleft", "", false},
		{replaced + "left\n" + replaced, "", true},
	} {
		if got := liveOf(migratedSite + test.restored).IsMigrated(ParseRecord([]byte(test.record))); got != test.want {
			t.Errorf("%+v: %v", test, got)
		}
	}
}

package plan

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"postraft/dict/source"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/internal/opstest"
	"postraft/ops/internal/relay/adopted"
)

// sqlTable returns the name of a table whose file exists. No test contacts its server.
func sqlTable(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "users.cf")
	opstest.WriteOldFile(t, path, "hosts = unix:"+path+".socket\ndbname = mail\nquery = SELECT v FROM users WHERE k = '%s'\n", 0o644)
	return "mysql:" + path
}

// TestForApply_WhichTablesGetCopies ensures that the options select fallback copies as they select raft tables.
func TestForApply_WhichTablesGetCopies(t *testing.T) {
	table := sqlTable(t)
	for name, test := range map[string]struct {
		param    string
		options  Options
		wantCopy bool
	}{
		"by default":               {param: "virtual_mailbox_maps", wantCopy: true},
		"--only":                   {param: "virtual_mailbox_maps", options: Options{Only: []string{table}}, wantCopy: true},
		"--only another":           {param: "virtual_mailbox_maps", options: Options{Only: []string{"other"}}},
		"--except":                 {param: "virtual_mailbox_maps", options: Options{Except: []string{table}}},
		"--repair":                 {param: "virtual_mailbox_maps", options: Options{Repair: true}},
		"it becomes a source":      {param: "virtual_alias_maps"},
		"a command reads it":       {param: "debug_peer_list"},
		"only virtual(8) reads it": {param: "virtual_uid_maps"},
	} {
		host := adopttest.Host(t, "", test.param+" = "+table, "transport_maps = hash:/other")
		adopttest.AddAgent(t, host)
		wanted := mustPlanForApply(t, host, test.options).Wanted(nil)
		hasCopy := wanted.Record.Fallbacks[table] != ""
		hasPrefix := wanted.Values[test.param] == "proxy:"+table
		if hasCopy != test.wantCopy || hasPrefix != test.wantCopy {
			t.Errorf("%s: it has a copy: %v, and the prefix: %v", name, hasCopy, hasPrefix)
		}
	}
}

// TestForApply_ExistingCopy ensures that a repair keeps a copy, and that --except and the way back remove it with its prefix.
func TestForApply_ExistingCopy(t *testing.T) {
	table := sqlTable(t)
	host := adopttest.Host(t, "", "virtual_mailbox_maps = "+table)
	adopttest.AddAgent(t, host)
	first := mustWant(t, host)
	host.Record = first.Record
	host.Settings = adopttest.Settings(t, "virtual_mailbox_maps = proxy:"+table)

	repair := mustPlanForApply(t, host, Options{Repair: true})
	if record := repair.Wanted(nil).Record.Bytes(); !bytes.Equal(record, first.Record.Bytes()) {
		t.Errorf("a repair changes the record to:\n%s", record)
	}
	if repair.LosesPrefix() || len(repair.ObsoleteFallbacks()) > 0 {
		t.Error("a repair removes the copy")
	}

	except := mustPlanForApply(t, host, Options{Except: []string{table}})
	if !except.LosesPrefix() {
		t.Error("--except keeps the prefix")
	}
	back, err := Back(host, Options{})
	adopttest.Must(t, err)
	for _, wanted := range []*Wanted{except.Wanted(nil), back.WantedBack()} {
		if wanted.Values["virtual_mailbox_maps"] != table || !slices.Equal(wanted.ObsoleteSettings, first.NewSettings) {
			t.Errorf("the values are %q, and the obsolete settings %q", wanted.Values, wanted.ObsoleteSettings)
		}
	}
}

// TestPlan_WhyNoSource ensures that the operator learns when the place of a table rules out a source. "source check" finds nothing then.
func TestPlan_WhyNoSource(t *testing.T) {
	host := adopttest.Host(t, "", "virtual_mailbox_maps = proxy:"+sqlTable(t))
	adopttest.AddAgent(t, host)
	p := mustPlanForApply(t, host, Options{})
	adopttest.Must(t, p.Load(t.Context(), nil))
	adopttest.WantLines(t, "notes", p.Tables[0].Notes, "no source in virtual_mailbox_maps: virtual(8) refuses proxy:")
}

// TestPlan_ObsoleteSourceFiles ensures that the way back deletes the copy of a password unless another instance needs it.
func TestPlan_ObsoleteSourceFiles(t *testing.T) {
	table := sqlTable(t)
	adopttest.Must(t, os.WriteFile(strings.TrimPrefix(table, "mysql:")+source.CopySuffix, nil, 0o600))
	for ofOther, want := range map[string]int{"proxy:" + table: 0, "mysql:$sql/users.cf": 0, "mysql:/elsewhere/users.cf": 1} {
		host := migratedHost(t, "virtual_alias_maps "+table+"=t\nmigrated\n", "virtual_alias_maps = proxy:raft:t")
		other := t.TempDir()
		opstest.WriteOldFile(t, filepath.Join(other, adopted.RecordFile), "virtual_alias_maps "+ofOther+"=t\nmigrated\n", 0o644)
		opstest.WriteOldFile(t, filepath.Join(host.Agent.DataDir, "adopted.instances"), other+"\n", 0o644)
		p, err := Back(host, Options{Apply: true})
		adopttest.Must(t, err)
		if wanted := p.WantedBack(); len(wanted.ObsoleteSettings) != want || len(wanted.Warnings) != want {
			t.Errorf("beside %s: obsolete settings %q, warnings %q", ofOther, wanted.ObsoleteSettings, wanted.Warnings)
		}
	}
}

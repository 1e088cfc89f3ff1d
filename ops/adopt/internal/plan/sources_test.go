package plan

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/source"
)

// A source is an SQL table from which the agent fills a raft table. The agent reads the query and the password from a .cf copy, which
// the migration puts beside Postfix's own file: users.cf.postraft beside users.cf.

// TestPlan_WhyNoSource ensures that the operator learns when the parameter rules out a source. "source check" would find no fault then.
func TestPlan_WhyNoSource(t *testing.T) {
	p := mustPlanForApply(t, unmigratedHost(t, "virtual_mailbox_maps = proxy:"+sqlTable(t)), Options{})
	adopttest.Must(t, p.Load(t.Context(), nil))
	adopttest.WantList(t, "notes", p.Tables[0].Notes, []string{"no source in virtual_mailbox_maps: virtual(8) refuses proxy: here"})
}

// TestRevert_ObsoleteCFCopies ensures that undoing a migration deletes a .cf copy and its setting, unless another Postfix instance
// of the host may still need them.
func TestRevert_ObsoleteCFCopies(t *testing.T) {
	table := sqlTable(t) // mysql:DIR/users.cf
	sourceFile := strings.TrimPrefix(table, "mysql:") + source.CopySuffix
	hosttest.WriteOldFile(t, sourceFile, "", 0o600)

	for name, test := range map[string]struct {
		otherOriginal string // the table that the other instance has migrated
		wantObsolete  []observe.AgentSetting
		wantWarnings  []string
	}{
		"kept for the same table": {otherOriginal: "proxy:" + table},

		// The other instance's value of $sql is unknown here, so any users.cf may be the same file.
		"kept for what may be the same table": {otherOriginal: "mysql:$sql/users.cf"},

		"deleted beside a different table": {
			otherOriginal: "mysql:/elsewhere/users.cf",
			wantObsolete:  []observe.AgentSetting{{Name: "source", Value: "people=mysql:" + sourceFile}},
			wantWarnings: []string{sourceFile + " is deleted, because it has a copy of the server's password; " +
				"if other relays still use the raft table people, one of them must have its source"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			host := testRelay{
				config:     []string{"virtual_alias_maps = proxy:raft:people"},
				record:     recordOf(migration.Replacement{Parameter: "virtual_alias_maps", Original: table, RaftTable: "people"}),
				raftTables: []string{"people"},
			}.host(t)
			otherRecord := recordOf(migration.Replacement{Parameter: "virtual_alias_maps", Original: test.otherOriginal, RaftTable: "people"})
			addOtherInstance(t, host, otherRecord)

			p, err := ForRevert(host, Options{Apply: true})
			adopttest.Must(t, err)

			wanted := p.Wanted()
			adopttest.WantList(t, "the agent's obsolete settings", wanted.ObsoleteSettings, test.wantObsolete)
			adopttest.WantList(t, "warnings", wanted.Warnings, test.wantWarnings)
		})
	}
}

// addOtherInstance creates a configuration directory with a record, and puts it on the agent's list of migrated instances.
func addOtherInstance(t *testing.T, host *observe.Host, record migration.Record) {
	dir := t.TempDir()
	hosttest.WriteOldFile(t, filepath.Join(dir, migration.RecordFile), string(record.Bytes()), 0o644)
	hosttest.WriteOldFile(t, filepath.Join(host.Agent.DataDir, "adopted.instances"), dir+"\n", 0o644)
}

// planWithSources returns a plan in which each SQL table has been loaded, from a server that ignores accents.
func planWithSources(t *testing.T, mainCF ...string) *Plan {
	p := mustPlanForApply(t, unmigratedHost(t, mainCF...), Options{})
	for _, table := range p.Shared() {
		table.Source = &load.Source{Kind: load.SourceServer, File: table.Name.Map + source.CopySuffix, IgnoresAccents: true}
		table.Fallback = nil
	}
	return p
}

// TestPlan_AdviceOnSources ensures that the limits of sources are advice, which the short form of adopt prints, and that it has each once.
func TestPlan_AdviceOnSources(t *testing.T) {
	p := planWithSources(t, "virtual_alias_maps = proxy:"+sqlTable(t), "relay_domains = proxy:"+sqlTable(t))
	adopttest.WantLines(t, "the advice", p.Wanted(p.Shared()).Advice, "ignores accents")
	adopttest.WantLines(t, "the advice by hand", p.WantedForManualEdits(p.Shared()).Advice, "ignores accents")
}

// TestPlan_ApprovesOriginals ensures that an original stays approved if proxymap(8) can use it, and that the operator is told otherwise.
func TestPlan_ApprovesOriginals(t *testing.T) {
	usable := sqlTable(t)
	p := planWithSources(t, "virtual_alias_maps = proxy:"+usable, "relay_recipient_maps = proxy:mysql:/missing.cf")
	wanted := p.Wanted(p.Shared())

	isOriginal := func(table string) bool { return strings.HasPrefix(table, "proxy:mysql:") }
	approved := slices.DeleteFunc(wanted.Proxied[baseline.ReadApprovals], func(table string) bool { return !isOriginal(table) })
	adopttest.WantList(t, "the approved originals", approved, []string{"proxy:" + usable})
	adopttest.WantList(t, "what a revert removes", wanted.Record.Prefixes, []migration.Prefix{{Parameter: baseline.ReadApprovals, Table: usable}})
	adopttest.WantLines(t, "the advice", wanted.Advice, "restore /missing.cf", "ignores accents")
}

package plan

import (
	"path/filepath"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/migration"
	"postraft/ops/opstest/hosttest"
)

// TestPlan_CheckFallbackNames ensures that --name never lets a copy overwrite a raft table that is not that copy.
func TestPlan_CheckFallbackNames(t *testing.T) {
	table := sqlTable(t)
	for name, test := range map[string]struct{ chosen, recorded, wantError string }{
		"a new table":   {chosen: "new"},
		"another table": {chosen: "existing", wantError: "the raft table existing exists"},
		"its own copy":  {chosen: "existing", recorded: "existing"},
	} {
		host := adopttest.Host(t, "", "virtual_mailbox_maps = proxy:"+table)
		adopttest.AddAgent(t, host, "existing")
		if test.recorded != "" {
			host.Record.Fallbacks[table] = test.recorded
		}
		p, err := ForApply(host, Options{Apply: true, Names: map[string]string{table: test.chosen}})
		if err == nil {
			err = p.checkFallbackNames()
		}
		adopttest.WantError(t, name, err, test.wantError)
	}
}

// TestRevert_ObsoleteFallbacks ensures that a revert keeps a copy exactly if another migrated instance uses it.
func TestRevert_ObsoleteFallbacks(t *testing.T) {
	const ownCopy = `fallback "mysql:/q" "copy"` + "\nmigrated\n"
	for ofOther, want := range map[string]int{ownCopy: 0, ownCopy + "left\n": 1, `fallback "mysql:/q" "other"`: 1} {
		host := migratedHost(t, ownCopy, "virtual_mailbox_maps = proxy:mysql:/q")
		other := t.TempDir()
		hosttest.WriteOldFile(t, filepath.Join(other, migration.RecordFile), ofOther, 0o644)
		hosttest.WriteOldFile(t, filepath.Join(host.Agent.DataDir, "adopted.instances"), other+"\n", 0o644)
		p, err := ForRevert(host, Options{Apply: true})
		adopttest.Must(t, err)
		if got := p.ObsoleteFallbacks(); len(got) != want {
			t.Errorf("beside %q: got %v", ofOther, got)
		}
	}
}

// TestForApply_CopyBesideSource ensures that a use which no source can replace gets a copy, whatever happens to the other uses.
func TestForApply_CopyBesideSource(t *testing.T) {
	table := sqlTable(t)
	for name, test := range map[string]struct {
		aliasMaps string
		options   Options
	}{
		"another use becomes a source": {aliasMaps: "proxy:" + table},
		"--alias without a source":     {options: Options{Alias: true}},
	} {
		host := adopttest.Host(t, "", "virtual_mailbox_maps = proxy:"+table, "virtual_alias_maps = "+test.aliasMaps)
		adopttest.AddAgent(t, host)
		if findTable(mustPlanForApply(t, host, test.options).Tables, table).Fallback == nil {
			t.Errorf("%s: the table gets no copy", name)
		}
	}
}

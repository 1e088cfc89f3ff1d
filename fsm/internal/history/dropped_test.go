package history_test

// These tests check when the history forgets a dropped table: once the tables that were dropped after it exceed a limit.
//
// Each entry here takes 10,000 bytes, and the limit is 25,000. A "list" is a table with one such entry. So a dropped table survives the drops
// of two lists (20,000 bytes), and is forgotten at the third (30,000 bytes). Of a series of lists, the last three remain. Only a table with
// a much shorter entry can be spared.
//
// A machine applies commands to a state machine, as raft would. Its field f is the state machine, and index is its last log index.
// The variables desk and script are two authors of commands.

import (
	"fmt"
	"slices"
	"testing"

	"postraft/fsm"
	"postraft/fsm/internal/history"
)

const (
	bytesPerEntry   = 10_000 // as machine.replace writes them
	maxDroppedBytes = 2*bytesPerEntry + bytesPerEntry/2
	maxSparedBytes  = bytesPerEntry / 2 // too little for a table with such an entry
)

// newMachineWithDropLimit returns a machine whose history keeps maxDroppedBytes of dropped tables, and spares no others.
func newMachineWithDropLimit(t *testing.T) *machine {
	m := newMachine(t)
	limits := m.f.History().Limits()
	limits.MaxDropped = maxDroppedBytes
	limits.MaxSpared = 0
	m.f.History().SetLimits(limits)
	return m
}

// newSparingMachine returns a machine whose history also spares maxSparedBytes of the smallest dropped tables.
func newSparingMachine(t *testing.T) *machine {
	m := newMachineWithDropLimit(t)
	limits := m.f.History().Limits()
	limits.MaxSpared = maxSparedBytes
	m.f.History().SetLimits(limits)
	return m
}

// importEntries gives a table entryCount entries of bytesPerEntry, and returns the log index of the import.
func (m *machine) importEntries(table string, entryCount int) uint64 {
	m.t.Helper()
	return m.replace(table, entryCount)
}

// dropLists imports and drops one table with one entry for each name.
func (m *machine) dropLists(names ...string) {
	m.t.Helper()
	for _, name := range names {
		m.importEntries(name, 1)
		m.mustDo(script, &fsm.Drop{Table: name})
	}
}

// restoreOnly restores a snapshot that has one table. The same log entry drops all other tables.
func (m *machine) restoreOnly(table string, content map[string]string) {
	m.t.Helper()
	stageID := fsm.ID{7} // as stageParts chooses it
	m.stageParts(hashPart(table, content))
	m.mustDo(desk, &fsm.StageCommit{ID: stageID, Restore: true, DropOthers: true})
}

// wantTablesInHistory checks the sorted names of all tables, dropped or not, of which the history has records.
func (m *machine) wantTablesInHistory(want ...string) {
	m.t.Helper()
	if got := m.f.History().Names(); !slices.Equal(got, want) {
		m.t.Errorf("the history has the tables %q, want %q", got, want)
	}
}

// TestHistory_DroppedTables ensures that only later drops count toward the limit, and not the size of the dropped table itself. Forgetting
// a dropped table is normal, so the history must not report it as a loss.
func TestHistory_DroppedTables(t *testing.T) {
	t.Parallel()
	m := newMachineWithDropLimit(t)
	largeVersion := m.importEntries("large", 10) // four times the limit
	largeContent := m.table("large")
	m.mustDo(desk, &fsm.Drop{Table: "large"})

	m.dropLists("list0", "list1") // 20,000 bytes are within the limit.
	m.wantVersion("large", largeVersion, largeContent)

	m.f = restarted(t, m.f)
	for day := 2; day <= 9; day++ {
		m.dropLists(fmt.Sprint("list", day))
	}
	m.wantTablesInHistory("list7", "list8", "list9")
	if m.knows("large", largeVersion) {
		t.Error("the history claims to know a forgotten table")
	}
	if losses := m.f.History().Losses(); len(losses) > 0 {
		t.Errorf("the history reports the losses %v, want none", losses)
	}
	const maxSize = 3*bytesPerEntry + bytesPerEntry/2 // three lists, and some overhead
	if size := m.f.History().TotalSize(); size > maxSize {
		t.Errorf("the history takes %d bytes, want at most %d", size, maxSize)
	}
}

// TestHistory_DroppedTogether ensures that tables dropped by one log entry do not displace each other, and are forgotten together.
func TestHistory_DroppedTogether(t *testing.T) {
	t.Parallel()
	m := newMachineWithDropLimit(t)
	for _, name := range []string{"a", "b", "c"} {
		m.importEntries(name, 3) // Each alone exceeds the limit.
	}
	m.restoreOnly("kept", nil)
	m.put("kept", "k", "later") // The restore is no longer the newest change of "kept", which would protect a, b and c.

	m.dropLists("x", "y") // 20,000 bytes are within the limit.
	m.wantTablesInHistory("a", "b", "c", "kept", "x", "y")
	m.dropLists("z") // 30,000 bytes exceed it.
	m.wantTablesInHistory("kept", "x", "y", "z")
}

// TestHistory_DroppedPartOfNewestChange checks the exception to the limit. One log entry changes the two tables "kept" and "dropped", and
// its undo needs the records of both. So "dropped" must stay in the history until "kept" has a newer change.
func TestHistory_DroppedPartOfNewestChange(t *testing.T) {
	t.Parallel()
	const entryCount, valueSize = 1, 10
	content := entries(entryCount, valueSize, "new")
	for name, changeBothTables := range map[string]func(m *machine){
		"restore that replaces": func(m *machine) {
			m.create("kept")
			m.restoreOnly("kept", content)
		},
		"restore that creates": func(m *machine) {
			m.restoreOnly("kept", content)
		},
		"batch before the drop": func(m *machine) {
			m.create("kept")
			m.editTables(desk, content, "dropped", "kept")
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachineWithDropLimit(t)
			m.importEntries("dropped", 1)
			changeBothTables(m)
			sharedIndex := m.index
			m.do(fsm.Command{Body: &fsm.Drop{Table: "dropped"}}) // The result is ignored, because a restore has dropped the table already.

			m.dropLists("w", "x", "y", "z") // The limit would leave only x, y and z.
			m.wantTablesInHistory("dropped", "kept", "x", "y", "z")
			records, _ := m.f.History().Records(m.f.State(), "dropped")
			if len(history.RecordsAt(records, sharedIndex)) == 0 {
				t.Errorf("the dropped table has no record of log entry %d", sharedIndex)
			}

			m.put("kept", "k", "later")
			m.dropLists("zz")
			m.wantTablesInHistory("kept", "y", "z", "zz")
		})
	}
}

// dropAliases imports and drops a table whose only value has valueSize bytes, and returns the table as it was.
func (m *machine) dropAliases(name string, valueSize int) *fsm.Table {
	m.t.Helper()
	m.importAll(desk, name, entries(1, valueSize, ""))
	content := m.table(name)
	m.mustDo(desk, &fsm.Drop{Table: name})
	return content
}

// TestHistory_SparedTables ensures that the smallest displaced tables stay, within their own limit, however many larger ones follow.
func TestHistory_SparedTables(t *testing.T) {
	t.Parallel()
	m := newSparingMachine(t)
	m.importEntries("aliases", 10) // An earlier, large version must neither stay nor count.
	aliases := m.dropAliases("aliases", 10)
	for day := range 5 {
		m.dropAliases(fmt.Sprint("short", day), 3000) // Only one of these fits into maxSparedBytes.
		m.dropLists(fmt.Sprint("list", day))
		m.f = restarted(t, m.f)
	}
	m.dropLists("x", "y", "z")

	m.wantTablesInHistory("aliases", "short4", "x", "y", "z")
	m.wantVersion("aliases", aliases.Version, aliases)
	const maxSize = 3*bytesPerEntry + bytesPerEntry/2 + maxSparedBytes
	if size := m.f.History().TotalSize(); size > maxSize {
		t.Errorf("the history takes %d bytes, want at most %d", size, maxSize)
	}
}

// TestHistory_SparedPartOfLargeChange ensures that a small table does not preserve a large restore that has dropped it.
func TestHistory_SparedPartOfLargeChange(t *testing.T) {
	t.Parallel()
	m := newSparingMachine(t)
	m.importEntries("kept", 10)
	m.importAll(desk, "aliases", entries(1, 10, ""))
	m.restoreOnly("kept", nil)
	m.put("kept", "k", "later")

	m.dropLists("x", "y", "z")
	m.wantTablesInHistory("kept", "x", "y", "z")
}

// TestHistory_SparedTablesYield ensures that a spared table never causes the loss of another table's newest change, and that only as many
// spared tables are forgotten as that change needs.
func TestHistory_SparedTablesYield(t *testing.T) {
	t.Parallel()
	m := newSparingMachine(t)
	m.dropAliases("aliases", 10)
	m.dropAliases("short", 3000)
	m.dropLists("x", "y", "z")
	m.importEntries("large", 5)
	before := m.table("large")
	m.importAll(syncer, "large", nil)
	m.wantTablesInHistory("aliases", "large", "short", "x", "y", "z")

	limits := m.f.History().Limits()
	limits.MaxChanges = 20_000
	limits.MaxAll = m.f.History().TotalSize() - 2500 // Without "short", everything fits.
	m.f.History().SetLimits(limits)
	m.create("other")

	m.wantTablesInHistory("aliases", "large", "other", "x", "y", "z")
	m.wantVersion("large", before.Version, before)
	if losses := m.f.History().Losses(); len(losses) > 0 {
		t.Errorf("the history reports the losses %v, want none", losses)
	}
}

// TestHistory_SparedTablesStaySpared ensures that a spared table still yields once the drops that have displaced it no longer count.
func TestHistory_SparedTablesStaySpared(t *testing.T) {
	t.Parallel()
	m := newSparingMachine(t)
	m.dropAliases("short", 3000)
	m.dropLists("x", "y", "z")
	m.create("x")
	m.put("x", "k", "new") // Only y and z are still dropped, and they are within the limit.
	m.importEntries("large", 5)
	before := m.table("large")
	m.importAll(syncer, "large", nil)
	m.f = restarted(t, m.f)
	m.wantTablesInHistory("large", "short", "x", "y", "z")

	limits := m.f.History().Limits()
	limits.MaxChanges = 20_000
	limits.MaxAll = m.f.History().ProtectedSize() - 2500 // Without "short", all newest changes fit.
	m.f.History().SetLimits(limits)
	m.create("other")

	m.wantTablesInHistory("large", "other", "x", "y", "z")
	m.wantVersion("large", before.Version, before)
	if losses := m.f.History().Losses(); len(losses) > 0 {
		t.Errorf("the history reports the losses %v, want none", losses)
	}
}

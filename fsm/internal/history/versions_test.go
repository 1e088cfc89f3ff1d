package history_test

// These tests check which previous versions of tables the history keeps when memory is short.
//
// An import leaves the previous table in the history; the most recent one is the table's "last version". Sizes here are counted in entries
// of 10,000 bytes. Last versions may use what is left of two budgets of 32 entries each:
//
//	protected budget   is charged first for the newest change of each table
//	shared budget      is charged first for the tables, and for the changes of single keys
//
// A machine applies commands to its state machine, m.f, as raft would. The writers desk and script are two API tokens.

import (
	"fmt"
	"strings"
	"testing"

	"postraft/fsm"
	"postraft/fsm/internal/history"
)

const maxTableBytes = 32 * bytesPerEntry

// newMachineWithLittleMemory returns a machine whose limits have the proportions of an agent with 128 MB.
func newMachineWithLittleMemory(t *testing.T) *machine {
	m := newMachine(t)
	m.f.History().SetLimits(history.Limits{
		MaxChanges: maxTableBytes,
		MaxOlder:   2 * maxTableBytes,
		MaxDropped: 2 * maxTableBytes,
		MaxAll:     maxTableBytes,
	})
	return m
}

// replaceAndEdit imports a table twice, and then puts one key. It returns the replaced table, which is now the last version.
func (m *machine) replaceAndEdit(table string, entryCount int) *fsm.Table {
	m.t.Helper()
	m.importEntries(table, entryCount)
	replaced := m.table(table)
	m.importEntries(table, entryCount)
	m.putAs(desk, table, "unrelated", "OK")
	return replaced
}

// fillWithChanges rewrites one key until its changes exceed MaxChanges. Each change stores both the old and the new value.
func (m *machine) fillWithChanges() {
	m.t.Helper()
	const valueSize = 1000
	m.importAll(script, "busy", nil)
	for i := range maxTableBytes / valueSize {
		m.putAs(script, "busy", "key", fmt.Sprint(i, strings.Repeat("x", valueSize)))
	}
}

// wantWithinLimits checks that the history takes no more memory than it may.
func (m *machine) wantWithinLimits() {
	m.t.Helper()
	if err := m.f.History().CheckLimits(m.f.State().Size()); err != nil {
		m.t.Error(err)
	}
}

// TestHistory_LastVersion ensures that the last version of a large table survives a later put, a flood of other changes and a restart.
func TestHistory_LastVersion(t *testing.T) {
	t.Parallel()
	m := newMachineWithLittleMemory(t)
	const entryCount = 24 // Only 32 - 24 = 8 entries of the shared budget are free, so the last version needs the protected budget.
	replaced := m.replaceAndEdit("recipients", entryCount)
	m.wantVersion("recipients", replaced.Version, replaced)

	m.fillWithChanges()
	m.f = restarted(t, m.f)
	m.wantVersion("recipients", replaced.Version, replaced)
	m.wantWithinLimits()
}

// TestHistory_LastVersionsTooLarge ensures that the largest last version is evicted when a newer change needs its room.
func TestHistory_LastVersionsTooLarge(t *testing.T) {
	t.Parallel()
	m := newMachineWithLittleMemory(t)
	const (
		smallEntries = 1
		largeEntries = 20
		listEntries  = 32 - smallEntries - largeEntries // The three tables together fill the shared budget.
	)
	small := m.replaceAndEdit("aliases", smallEntries)
	large := m.replaceAndEdit("recipients", largeEntries)
	m.fillWithChanges()
	m.importEntries("list", listEntries)
	m.wantVersion("recipients", large.Version, large)

	// The drop is the newest change of list, so the dropped entries are charged to the protected budget. Only one last version fits.
	list := m.table("list")
	m.mustDo(script, &fsm.Drop{Table: "list"})
	m.wantVersion("list", list.Version, list)
	m.wantVersion("aliases", small.Version, small)
	if m.knows("recipients", large.Version) {
		t.Error("the last version remains, although the newest changes leave no room for it")
	}
	m.wantWithinLimits()
}

// TestHistory_EvictVersions ensures that only the versions of the named table are evicted, and none that its newest change needs.
func TestHistory_EvictVersions(t *testing.T) {
	t.Parallel()
	m := newMachineWithLittleMemory(t)
	evicted := m.replaceAndEdit("recipients", 2)
	other := m.replaceAndEdit("aliases", 2)
	m.importEntries("list", 2)
	protected := m.table("list")
	m.importEntries("list", 2)

	for _, table := range []string{"recipients", "list", "unknown"} {
		m.f.EvictVersions(table)
	}
	if m.knows("recipients", evicted.Version) {
		t.Error("the version remains")
	}
	m.wantVersion("aliases", other.Version, other)
	m.wantVersion("list", protected.Version, protected)
	m.wantWithinLimits()
}

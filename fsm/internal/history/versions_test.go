package history_test

// These tests check which previous versions of tables the history keeps when memory is short.
//
// The tables may take 320,000 bytes, and each of their entries takes 10,000. A table of 24 entries therefore fits only once, as in the
// example of the manual. A machine applies commands to its state machine f, as raft would.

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

// fillWithChanges writes twice as many changes of one entry as the history keeps.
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
	replaced := m.replaceAndEdit("recipients", 24)
	m.wantVersion("recipients", replaced.Version, replaced)

	m.fillWithChanges()
	m.f = restarted(t, m.f)
	m.wantVersion("recipients", replaced.Version, replaced)
	m.wantWithinLimits()
}

// TestHistory_LastVersionsTooLarge ensures that the newest changes take precedence over the last versions, of which the largest is evicted.
func TestHistory_LastVersionsTooLarge(t *testing.T) {
	t.Parallel()
	m := newMachineWithLittleMemory(t)
	small := m.replaceAndEdit("aliases", 1)
	large := m.replaceAndEdit("recipients", 20)
	m.fillWithChanges()
	m.importEntries("list", 11)
	m.wantVersion("recipients", large.Version, large)

	list := m.table("list")
	m.mustDo(script, &fsm.Drop{Table: "list"})
	m.wantVersion("list", list.Version, list)
	m.wantVersion("aliases", small.Version, small)
	if m.knows("recipients", large.Version) {
		t.Error("the last version remains, although the newest changes leave no room for it")
	}
	m.wantWithinLimits()
}

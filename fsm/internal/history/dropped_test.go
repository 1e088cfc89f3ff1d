package history_test

import (
	"fmt"
	"slices"
	"testing"

	"postraft/fsm"
	"postraft/fsm/internal/history"
)

// newDroppingMachine returns a machine whose limit for dropped tables lies between two and three of the tables of importAndDrop.
func newDroppingMachine(t *testing.T) *machine {
	m := newMachine(t)
	limits := m.f.History().Limits()
	limits.MaxDropped = 25_000
	m.f.History().SetLimits(limits)
	return m
}

// importAndDrop lets some tables of 10 KB come and go.
func (m *machine) importAndDrop(names ...string) {
	m.t.Helper()
	for _, name := range names {
		m.replace(name, 1)
		m.mustDo(script, &fsm.Drop{Table: name})
	}
}

func (m *machine) wantNames(want ...string) {
	m.t.Helper()
	if got := m.f.History().Names(); !slices.Equal(got, want) {
		m.t.Errorf("the history has the tables %q, want %q", got, want)
	}
}

// TestHistory_DroppedTables ensures that a dropped table of any size stays until later drops exceed the limit, and is then forgotten
// without a warning.
func TestHistory_DroppedTables(t *testing.T) {
	t.Parallel()
	m := newDroppingMachine(t)
	version := m.replace("large", 10)
	large := m.table("large")
	m.mustDo(desk, &fsm.Drop{Table: "large"})
	m.importAndDrop("list0", "list1")
	m.wantVersion("large", version, large)

	m.f = restarted(t, m.f)
	for day := 2; day < 10; day++ {
		m.importAndDrop(fmt.Sprint("list", day))
	}
	m.wantNames("list7", "list8", "list9")
	if m.knows("large", version) {
		t.Error("the history claims to know a forgotten table")
	}
	if losses := m.f.History().Losses(); len(losses) > 0 {
		t.Errorf("losses: %v", losses)
	}
	if size := m.f.History().TotalSize(); size > 35_000 {
		t.Errorf("the history takes %d bytes", size)
	}
}

// TestHistory_DroppedTogether ensures that the tables which one change has dropped are forgotten together.
func TestHistory_DroppedTogether(t *testing.T) {
	t.Parallel()
	m := newDroppingMachine(t)
	for _, name := range []string{"a", "b", "c"} {
		m.replace(name, 3)
	}
	m.stageParts(hashPart("kept", nil))
	m.mustDo(desk, &fsm.StageCommit{ID: fsm.ID{7}, Restore: true, DropOthers: true})
	m.put("kept", "k", "later")
	m.importAndDrop("x", "y")
	m.wantNames("a", "b", "c", "kept", "x", "y")
	m.importAndDrop("z")
	m.wantNames("kept", "x", "y", "z")
}

// TestHistory_DroppedPartOfNewestChange ensures that a dropped table stays while the undo of an existing table's newest change needs it.
func TestHistory_DroppedPartOfNewestChange(t *testing.T) {
	t.Parallel()
	restoreOnlyKept := func(m *machine) {
		m.stageParts(hashPart("kept", entries(1, 10, "restored")))
		m.mustDo(desk, &fsm.StageCommit{ID: fsm.ID{7}, Restore: true, DropOthers: true})
	}
	for name, change := range map[string]func(m *machine){
		"restore that replaces": func(m *machine) {
			m.create("kept")
			restoreOnlyKept(m)
		},
		"restore that creates": restoreOnlyKept,
		"batch before the drop": func(m *machine) {
			m.create("kept")
			m.editTables(desk, entries(1, 10, "batch"), "dropped", "kept")
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := newDroppingMachine(t)
			m.replace("dropped", 1)
			change(m)
			index := m.index
			m.do(fsm.Command{Body: &fsm.Drop{Table: "dropped"}}) // A restore has dropped it already.

			m.importAndDrop("w", "x", "y", "z")
			m.wantNames("dropped", "kept", "x", "y", "z")
			records, _ := m.f.History().Records(m.f.State(), "dropped")
			if len(history.RecordsAt(records, index)) == 0 {
				t.Error("a part of the change is missing")
			}

			m.put("kept", "k", "later")
			m.importAndDrop("zz")
			m.wantNames("kept", "y", "z", "zz")
		})
	}
}

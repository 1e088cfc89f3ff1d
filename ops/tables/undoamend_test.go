package tables_test

import (
	"errors"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/opstest"
	"postraft/ops/tables"
	"postraft/ops/tables/opresult"
)

// TestUndo_Amend ensures that both kinds of undo revert a later change that an Amender counts as part of the undone one.
func TestUndo_Amend(t *testing.T) {
	t.Parallel()
	node := opstest.NewNode(t, nil)
	key := []byte("k")
	put := func(value string) uint64 {
		return execute(t, node, &tables.EditEntries{Edits: []tables.Edit{{Table: "t", Key: key, Value: []byte(value)}}}).Index
	}
	takeAll := func(earlier fsm.Change, current dict.Item) fsm.Change {
		return fsm.NewChange(earlier.Key, earlier.OldItem(), current)
	}
	put("original")
	for name, newUndo := range map[string]func(index uint64, amend tables.Amender) tables.Operation{
		"a change": func(index uint64, amend tables.Amender) tables.Operation {
			return &tables.UndoChange{Index: index, Amend: amend, Guard: allowAll()}
		},
		"an entry": func(index uint64, amend tables.Amender) tables.Operation {
			return &tables.UndoEntry{Table: "t", Key: key, Index: index, Amend: amend}
		},
	} {
		index := put("first")
		put("corrected")
		if _, err := attempt(t.Context(), node, newUndo(index, nil)); !errors.Is(err, opresult.ErrChanged) {
			t.Errorf("%s without an Amender: %v", name, err)
		}
		execute(t, node, newUndo(index, takeAll))
		if got := string(node.Item("t", key).Current().Value); got != "original" {
			t.Errorf("%s: the value is %q", name, got)
		}
	}
}

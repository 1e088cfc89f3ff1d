package tables_test

import (
	"errors"
	"testing"

	"postraft/ops/opstest"
	"postraft/ops/tables"
	"postraft/ops/tables/opresult"
)

// TestNode_HiddenUntil ensures that each way to the history ends at the hidden part, and still leads to the changes after it.
func TestNode_HiddenUntil(t *testing.T) {
	t.Parallel()
	node := opstest.NewNode(t, nil)
	write := func(value string) (index uint64) {
		opstest.Import(t, node, "logins", opstest.Pairs("key", value))
		return node.FSM().State().Index
	}
	write("first")
	hidden := write("second")
	visible := write("third")
	node.HiddenUntil = func(string) uint64 { return hidden }

	history, err := node.History("logins", []byte("key"))
	if err != nil || len(history.Events) != 1 || history.Events[0].Index <= hidden {
		t.Errorf("the history is %+v: %v", history, err)
	}
	changes, err := node.Changes(tables.Filter{Table: "logins"}, func(string) bool { return true })
	if err != nil || len(changes) != 1 || changes[0].Index <= hidden {
		t.Errorf("the changes are %+v: %v", changes, err)
	}

	errWatched := errors.New("the watch has begun")
	yield := func(tables.Event) error { return errWatched }
	idle := func(uint64) error { return errWatched }
	for from, want := range map[uint64]error{hidden - 1: opresult.ErrForgotten, hidden: errWatched, visible: errWatched} {
		if err := node.Watch(t.Context(), "logins", &from, yield, idle); !errors.Is(err, want) {
			t.Errorf("a watch from %d: got %v, want %v", from, err, want)
		}
	}
}

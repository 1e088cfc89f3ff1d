package tables

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"postraft/dict"
	"postraft/fsm"
)

// ErrNoChange means that the history does not have the change that was asked for.
var ErrNoChange = errors.New("the history has no such change of this key")

// Undo puts back what the change of a key at index has replaced, and returns that change. Index 0 means the newest change. If the
// entry is not as that change left it, the error is an ErrChanged that says who changed it since.
func (n Node) Undo(ctx context.Context, table string, key []byte, index uint64) (Event, error) {
	if err := n.Barrier(ctx); err != nil {
		return Event{}, err
	}
	if t, ok := n.FSM().State().Table(table); !ok {
		return Event{}, fmt.Errorf("table %s: %w", table, dict.ErrNoTable)
	} else if dict.IsPattern(t.Type) {
		return Event{}, fmt.Errorf("table %s: %w", table, dict.ErrReadOnly)
	}
	e, err := n.findChange(table, key, index)
	if err != nil {
		return e, err
	}
	err = n.Table(table, fsm.WayCommand).ChangeIf(ctx, key, e.Old, func(now []byte) bool { return CanUndo(e, now) })
	if !errors.Is(err, ErrChanged) {
		return e, err
	}
	return e, fmt.Errorf("%w: %s", err, n.whoChanged(table, key, e.Index))
}

// whoChanged says who has made the last change of an entry, which has changed since index.
func (n Node) whoChanged(table string, key []byte, index uint64) string {
	last, unknown := n.findChange(table, key, 0)
	if unknown != nil || last.Index == index {
		return "the history has forgotten by whom"
	}
	who := cmp.Or(last.Node, "an unknown node")
	if last.Token != "" {
		who = last.Token + " on " + who
	}
	return fmt.Sprintf("last by %s (%s) at %s, index %d", who, last.Way, last.Time.UTC().Format(time.RFC3339), last.Index)
}

// CanUndo reports whether e has changed its entry, and the entry is still as e left it. now is nil if there is no entry.
func CanUndo(e Event, now []byte) bool { return sameValue(e.New, now) && !sameValue(e.Old, now) }

// sameValue compares two values. Nil stands for no entry, which differs from an empty value.
func sameValue(a, b []byte) bool { return bytes.Equal(a, b) && (a == nil) == (b == nil) }

// findChange returns the change of a key at index, or the newest one for index 0. A write of the same value is no change.
func (n Node) findChange(table string, key []byte, index uint64) (Event, error) {
	h, err := n.History(table, key)
	for _, e := range slices.Backward(h.Events) {
		if (index == 0 || e.Index == index) && !sameValue(e.Old, e.New) {
			return e, nil
		}
	}
	return Event{}, cmp.Or(err, ErrNoChange)
}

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

// Undo puts back what the change of a key at index has replaced, and returns that change. Index 0 means the newest change; the
// error is ErrForgotten if that may have been evicted. If the entry is not as the change left it, the error is an ErrChanged that
// says who changed it since.
func (n Node) Undo(ctx context.Context, table string, key []byte, index uint64) (Event, error) {
	if err := n.Barrier(ctx); err != nil {
		return Event{}, err
	}
	s, err := n.State()
	if err != nil {
		return Event{}, err
	}
	t, ok := s.Table(table)
	if !ok {
		return Event{}, fmt.Errorf("table %s: %w", table, dict.ErrNoTable)
	}
	if dict.IsPattern(t.Type) {
		return Event{}, fmt.Errorf("table %s: %w", table, dict.ErrReadOnly)
	}
	h := n.keyHistory(s, table, key)
	e, err := findChange(h, index)
	if err != nil {
		return Event{}, err
	}
	if index == 0 && h.Superseded && CanUndo(e, valueIn(t, key)) {
		return Event{}, fmt.Errorf("the newest change of this key may be %w, which is complete only after index %d; "+
			"to undo the newest one that it has, add --index %d", ErrForgotten, h.Begin, e.Index)
	}
	err = n.Table(table, fsm.WayCommand).ChangeIf(ctx, key, e.Old, func(now []byte) bool { return CanUndo(e, now) })
	if !errors.Is(err, ErrChanged) {
		return e, err
	}
	return e, fmt.Errorf("%w: %s", err, n.whoChanged(table, key, e.Index))
}

// whoChanged says who has made the last change of an entry, which has changed since index.
func (n Node) whoChanged(table string, key []byte, index uint64) string {
	h := n.keyHistory(n.FSM().State(), table, key)
	last := h.Newest
	if last == nil || last.Index == index || h.Superseded {
		return fmt.Sprintf("the history has forgotten by whom; it is complete only after index %d", h.Begin)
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
func findChange(h fsm.KeyHistory, index uint64) (Event, error) {
	for _, e := range slices.Backward(h.Events) {
		if (index == 0 || e.Index == index) && !sameValue(e.Old, e.New) {
			return e, nil
		}
	}
	if h.Begin > 0 && index <= h.Begin {
		return Event{}, fmt.Errorf("%w; it is complete only after index %d", ErrNoChange, h.Begin)
	}
	return Event{}, ErrNoChange
}

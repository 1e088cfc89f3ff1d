package tables

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"postraft/dict"
	"postraft/fsm"
)

// UndoEntry is the Operation that reverts one change of one entry. If the entry has changed again
// since, it fails with an ErrChanged that says who changed it. If Index is 0 and the newest change
// may have been evicted from the history, it fails with ErrForgotten.
type UndoEntry struct {
	Table string
	Key   []byte // already folded
	Index uint64 // of the change; 0 means the newest change of the key

	event *Event // the change to revert, once it has been found
}

// Targets implements Operation.
func (op *UndoEntry) Targets() []Target {
	// The empty key belongs to no domain, so the history simply has no change of it to show.
	if len(op.Key) == 0 {
		return tableTargets(op.Table)
	}
	return []Target{{Table: op.Table, Key: op.Key}}
}

func (op *UndoEntry) validate() error {
	return nil
}

func (op *UndoEntry) plan(ctx context.Context, n Node, attempt int) (*Plan, error) {
	// A later attempt must not pick a newer change, which would be somebody else's.
	if op.event == nil {
		event, err := op.findEvent(ctx, n)
		if err != nil {
			return nil, err
		}
		op.event = &event
	}

	write := &WriteEntry{
		Table:  op.Table,
		Key:    op.Key,
		Value:  op.event.Old,
		Accept: func(current []byte) bool { return CanUndo(*op.event, current) },
	}
	plan, err := write.plan(ctx, n, attempt)
	if errors.Is(err, ErrChanged) {
		return nil, fmt.Errorf("%w: %s", err, n.whoChanged(op.Table, op.Key, op.event.Index))
	}
	if err != nil {
		return nil, err
	}
	plan.result.Reverted = *op.event
	return plan, nil
}

func (op *UndoEntry) findEvent(ctx context.Context, n Node) (Event, error) {
	if err := n.Barrier(ctx); err != nil {
		return Event{}, err
	}
	state, err := n.State()
	if err != nil {
		return Event{}, err
	}
	table, exists := state.Table(op.Table)
	if !exists {
		return Event{}, noTableError(op.Table)
	}
	if dict.IsPattern(table.Type) {
		return Event{}, readOnlyError(op.Table)
	}

	history := n.keyHistory(state, op.Table, op.Key)
	event, err := findChange(history, op.Index)
	if err != nil {
		return Event{}, err
	}
	if op.Index == 0 && history.Superseded && CanUndo(event, valueIn(table, op.Key)) {
		return Event{}, &Refusal{
			Reason: ErrNewestEvicted,
			Text:   incompleteHistoryError("the newest change of this key may be", history.Begin).Error(),
			Table:  op.Table,
			Index:  event.Index,
		}
	}
	return event, nil
}

// CanUndo reports whether an event changed its entry, and the entry is still as the event left it.
// now is the current value, or nil if there is no entry.
func CanUndo(e Event, now []byte) bool {
	return sameValue(e.New, now) && !sameValue(e.Old, now)
}

// findChange returns the change of a key at an index, or the newest one if index is 0. A write of
// the same value does not count as a change.
func findChange(history fsm.KeyHistory, index uint64) (Event, error) {
	for _, event := range slices.Backward(history.Events) {
		if (index == 0 || event.Index == index) && !sameValue(event.Old, event.New) {
			return event, nil
		}
	}
	if history.Begin > 0 && index <= history.Begin {
		return Event{}, fmt.Errorf("%w; it is complete only after index %d", ErrNoChange, history.Begin)
	}
	return Event{}, ErrNoChange
}

// whoChanged describes the last change of an entry that is known to have changed since index.
func (n Node) whoChanged(table string, key []byte, index uint64) string {
	history := n.keyHistory(n.FSM().State(), table, key)
	last := history.Newest
	if last == nil || last.Index == index || history.Superseded {
		return fmt.Sprintf("the history no longer shows by whom; it is complete only after index %d", history.Begin)
	}
	who := last.Node
	if who == "" {
		who = "an unknown node"
	}
	if last.Token != "" {
		who = last.Token + " on " + who
	}
	return fmt.Sprintf("last by %s (%s) at %s, index %d", who, last.Way, last.Time.UTC().Format(time.RFC3339), last.Index)
}

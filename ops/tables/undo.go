package tables

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"postraft/cluster"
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

func (op *UndoEntry) plan(ctx context.Context, n Node, _ int) (*Plan, error) {
	// A later attempt must not pick a newer change, which would be somebody else's.
	if op.event == nil {
		event, err := op.findEvent(ctx, n)
		if err != nil {
			return nil, err
		}
		op.event = &event
	}

	plan, err := op.planRevert(ctx, n)
	if errors.Is(err, ErrChanged) {
		return nil, fmt.Errorf("%w: %s", err, n.whoChanged(op.Table, op.Key, op.event.Index))
	}
	if err != nil {
		return nil, err
	}
	plan.result.Reverted = *op.event
	return plan, nil
}

// planRevert plans the write that reverts the event.
func (op *UndoEntry) planRevert(ctx context.Context, n Node) (*Plan, error) {
	if err := n.Barrier(ctx); err != nil {
		return nil, err
	}
	plan := newPlan(n.FSM().State())
	table := plan.Peek(op.Table)
	if table == nil {
		return nil, noTableError(op.Table)
	}
	revert, ok := Revert(op.event.Change, table.Item(op.event.Key), time.Now())
	if !ok || revert.IsEmpty() {
		return nil, fmt.Errorf("table %s: %w", op.Table, ErrChanged)
	}
	if revert.Items != nil {
		n.planEdits(plan, []Edit{exactEdit(op.Table, revert)})
		return plan, nil
	}

	// Unlike an edit, this also works in a cluster with nodes of version 1.0.
	write := &WriteEntry{Table: op.Table, Key: op.Key, Value: revert.New, way: fsm.WayCommand}
	plan.addTable(op.Table, slices.Values([]fsm.Change{revert}))
	plan.commit = func(ctx context.Context) error { return write.commitIfVersion(ctx, n, plan, table) }
	return plan, nil
}

// Revert returns the change that reverts an earlier one. ok is false if the current item has been modified since. The expiry of a
// temporary value is no such modification, and an expired value is not restored.
func Revert(earlier fsm.Change, current dict.Item, now time.Time) (revert fsm.Change, ok bool) {
	if !earlier.NewItem().At(now).Equal(current.At(now)) {
		return fsm.Change{}, false
	}
	return fsm.NewChange(earlier.Key, current, earlier.OldItem().At(now)), true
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
	if hasExpressions(table.Type) {
		return Event{}, readOnlyError(op.Table)
	}

	history := n.keyHistory(state, op.Table, op.Key)
	event, err := findChange(history, op.Index)
	if err != nil {
		return Event{}, err
	}
	if event.EndsTemporary() {
		return Event{}, undoExpiryError(event.Index)
	}
	if event.Whole && table.Type == dict.TypeCIDR {
		return Event{}, fmt.Errorf("%w: change %d has replaced the text of table %s, so it can only be undone as a whole",
			cluster.ErrRefused, event.Index, op.Table)
	}
	if op.Index == 0 && history.Superseded && CanUndo(event, table.Item(event.Key).Current().Value) {
		return Event{}, &Refusal{
			Reason: ErrNewestEvicted,
			Text:   incompleteHistoryError("the newest change of this key may be", history.Begin).Error(),
			Table:  op.Table,
			Index:  event.Index,
		}
	}
	return event, nil
}

// undoExpiryError returns the refusal to undo the expiry of a temporary value.
func undoExpiryError(index uint64) error {
	return fmt.Errorf("%w: change %d is the expiry of a temporary entry, which cannot be undone; write the entry again",
		cluster.ErrRefused, index)
}

// CanUndo reports whether an event changed the value of its entry, and the entry still has the new one.
// now is the current value, or nil if there is no entry.
func CanUndo(e Event, now []byte) bool {
	return sameValue(e.New, now) && !sameValue(e.Old, now)
}

// findChange returns the change of a key at an index, or the newest one if index is 0. A write of
// the same value does not count as a change.
func findChange(history fsm.KeyHistory, index uint64) (Event, error) {
	for _, event := range slices.Backward(history.Events) {
		if (index == 0 || event.Index == index) && !event.IsEmpty() {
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

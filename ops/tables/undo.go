package tables

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/ops/tables/changeset"
	"postraft/ops/tables/opresult"
	"postraft/ops/tables/threeway"
)

// UndoEntry is the Operation that reverts one change of one entry. If the entry has changed again
// since, it fails with an ErrChanged that says who changed it. If Index is 0 and the newest change
// may have been evicted from the history, it fails with ErrForgotten.
type UndoEntry struct {
	Table string
	Key   []byte // already folded
	Index uint64 // of the change; 0 means the newest change of the key

	Amend Amender // may be nil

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

func (op *UndoEntry) request() Request {
	return Request{}
}

func (op *UndoEntry) validate() error {
	return nil
}

func (op *UndoEntry) plan(p *Plan) error {
	table, err := p.tableWithKeys(op.Table)
	if err != nil {
		return err
	}

	// A later attempt must not pick a newer change, which would be somebody else's.
	if op.event == nil {
		event, err := op.findEvent(p, table)
		if err != nil {
			return err
		}
		op.event = &event
	}
	event := *op.event
	p.result.Reverted = event
	p.way = fsm.WayUndo

	// The history of a cidr table has the rule in the text only for a change of that text.
	changedText := event.Whole && table.Type == dict.TypeCIDR
	current := table.Item(event.Key)
	if changedText {
		current = changeset.ItemOfKey(table, event.Key)
	}
	earlier := event.Change
	if op.Amend != nil {
		earlier = op.Amend(earlier, current)
	}
	revert, ok := Revert(earlier, current, p.now)
	if !ok || revert.IsEmpty() {
		return summarizedError{
			error: fmt.Errorf("table %s: %w: %s", op.Table, opresult.ErrChanged, p.node.whoChanged(op.Table, op.Key, event.Index)),
			cause: fmt.Sprintf("the entry was changed again after change %d", event.Index),
			hint:  "see: postraft history " + op.Table,
		}
	}
	if changedText {
		return op.planText(p, table, revert)
	}
	p.addEdit(op.Table, slices.Values([]fsm.Change{revert}))
	return nil
}

// planText reverts what a change of the text of a cidr table has done to one network.
func (op *UndoEntry) planText(p *Plan, table *fsm.Table, revert fsm.Change) error {
	network, err := pattern.ParseNetwork(string(revert.Key))
	if err != nil {
		return err
	}
	var earlier []byte
	if op.event.Before != nil {
		earlier = textOf(op.event.Before)
	}
	text, ok := pattern.RestoreNetwork(textOf(table), earlier, network)
	if !ok {
		return refusedError(fmt.Sprintf("the place of the rule in the text of table %s no longer exists", op.Table),
			"put the network again, or import the text")
	}
	return p.addNetworkWithText(op.Table, revert, text)
}

// Revert returns the change that reverts an earlier one. ok is false if a value that it has changed was modified again since. The
// permanent and the temporary value count separately. An expiry is no such modification, and an expired value is not restored.
func Revert(earlier fsm.Change, current dict.Item, now time.Time) (revert fsm.Change, ok bool) {
	items := undoItems(earlier, current, now)
	if items.Conflicts() {
		return fsm.Change{}, false
	}
	return fsm.NewChange(earlier.Key, current, items.Merged()), true
}

// undoItems returns the three versions of a key that the undo of an earlier change compares.
func undoItems(earlier fsm.Change, current dict.Item, now time.Time) threeway.Items {
	return threeway.Items{Base: earlier.NewItem(), Current: current, Wanted: earlier.OldItem()}.At(now)
}

func (op *UndoEntry) findEvent(p *Plan, table *fsm.Table) (Event, error) {
	history := p.node.keyHistory(p.state, op.Table, op.Key)
	event, err := findChange(history, op.Index)
	if err != nil {
		return Event{}, err
	}
	if event.EndsTemporary() {
		return Event{}, undoExpiryError(event.Index)
	}
	if op.Index == 0 && history.Superseded && canUndo(event, table.Item(event.Key).Current().Value) {
		return Event{}, &opresult.Refusal{
			Reason: opresult.ErrNewestEvicted,
			Text:   incompleteHistoryError("the newest change of this key may be", history.Begin).Error(),
			Table:  op.Table,
			Index:  event.Index,
		}
	}
	return event, nil
}

func undoExpiryError(index uint64) error {
	return refusedError(fmt.Sprintf("change %d is the expiry of a temporary entry, which cannot be undone", index), "write the entry again")
}

// canUndo reports whether an event changed the value of its entry, and the entry still has the new one.
// now is the current value, or nil if there is no entry.
func canUndo(e Event, now []byte) bool {
	return changeset.SameValue(e.New, now) && !changeset.SameValue(e.Old, now)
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
		return Event{}, fmt.Errorf("%w; it is complete only after index %d", opresult.ErrNoChange, history.Begin)
	}
	return Event{}, opresult.ErrNoChange
}

// whoChanged describes the last change of an entry that is known to have changed since index.
func (n Node) whoChanged(table string, key []byte, index uint64) string {
	history := n.keyHistory(n.FSM().State(), table, key)
	last := history.Newest
	if last == nil || last.Index == index || history.Superseded {
		return fmt.Sprintf("the history no longer shows by whom; it is complete only after index %d", history.Begin)
	}
	who := cmp.Or(last.Node, "an unknown node")
	if last.Author() != "" {
		who = last.Author() + " on " + who
	}
	return fmt.Sprintf("last by %s (%s) at %s, index %d", who, last.Way, last.Time.UTC().Format(time.RFC3339), last.Index)
}

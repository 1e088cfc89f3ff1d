package helpdesk

import (
	"bytes"
	"context"
	"iter"
	"slices"

	"postraft/fsm"
)

// The methods in this file tell a front end whether to offer an undo. They only ask about rights, and need no leader.

// MayUndo reports whether the caller may revert everything that the change at a raft index has done, including the parts that
// the caller cannot see.
func (d *Desk) MayUndo(ctx context.Context, index uint64) bool {
	if !d.rights.IsRestricted() {
		return true
	}
	everyKey := func([]byte) bool { return true }
	state := d.node.FSM().State()
	history := d.node.FSM().History()
	for _, table := range history.Names() {
		records, _ := history.Records(state, table)
		var changes []fsm.Change
		for i := range slices.Backward(records) {
			record := &records[i]
			if record.Index < index {
				break
			}
			switch {
			case record.Index > index || record.ByCache():
			case !record.Whole:
				changes = append(changes, record.Change)
			case !d.mayRevert(ctx, table, wholeTableChanges(d.node.FSM(), record.In(table), everyKey, fsm.DiffItems)):
				return false
			}
		}
		if len(changes) > 0 && !d.mayRevert(ctx, table, slices.Values(changes)) {
			return false
		}
	}
	return true
}

// MayUndoEntry reports whether the caller may revert the change of one entry.
func (d *Desk) MayUndoEntry(ctx context.Context, table string, change fsm.Change) bool {
	return d.mayRevert(ctx, table, slices.Values([]fsm.Change{change}))
}

func (d *Desk) mayRevert(ctx context.Context, table string, changes iter.Seq[fsm.Change]) bool {
	if d.CheckTemporaryWritable(table) != nil {
		return false
	}
	if d.CheckWritable(table) != nil {
		for change := range changes {
			if !bytes.Equal(change.OldItem().Permanent.Value, change.NewItem().Permanent.Value) {
				return false
			}
		}
	}
	if !d.rights.HasDomains() {
		return true
	}
	current, exists := d.node.FSM().State().Table(table)
	if !exists {
		return false
	}
	rules := d.TenantRules(d.relays.Usage(ctx), table, current)
	for change := range fsm.ByLayer(changes) {
		if !d.rights.CanSeeKey(table, change.Key) || rules.Check(change.Key, change.New, change.Old) != nil {
			return false
		}
	}
	return true
}

package service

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
func (s *Session) MayUndo(ctx context.Context, index uint64) bool {
	if !s.rights.IsRestricted() {
		return true
	}
	everyKey := func([]byte) bool { return true }
	state := s.node.FSM().State()
	history := s.node.FSM().History()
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
			case !s.mayRevert(ctx, table, wholeTableChanges(s.node.FSM(), record.In(table), everyKey)):
				return false
			}
		}
		if len(changes) > 0 && !s.mayRevert(ctx, table, slices.Values(changes)) {
			return false
		}
	}
	return true
}

// MayUndoEntry reports whether the caller may revert the change of one entry.
func (s *Session) MayUndoEntry(ctx context.Context, table string, change fsm.Change) bool {
	return s.mayRevert(ctx, table, slices.Values([]fsm.Change{change}))
}

func (s *Session) mayRevert(ctx context.Context, table string, changes iter.Seq[fsm.Change]) bool {
	if s.CheckTemporaryWritable(table) != nil {
		return false
	}
	if s.CheckWritable(table) != nil {
		for change := range changes {
			if !bytes.Equal(change.OldItem().Permanent.Value, change.NewItem().Permanent.Value) {
				return false
			}
		}
	}
	if !s.rights.HasDomains() {
		return true
	}
	current, exists := s.node.FSM().State().Table(table)
	if !exists {
		return false
	}
	rules := s.tenantRules(s.service.site.View(ctx), table, current)
	for change := range fsm.ByLayer(changes) {
		if !s.rights.CanSeeKey(table, change.Key) || rules.Check(change.Key, change.New, change.Old) != nil {
			return false
		}
	}
	return true
}

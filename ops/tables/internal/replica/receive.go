package replica

import (
	"bytes"
	"iter"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// This file works out what a Step does to the replica that receives it. A step carries the permanent and the temporary values separately,
// but the replica stores both in one item. So the two sorted lists are merged into one change for each key.

// Changes yields what a step that is not Whole changes in a table, ordered by key. temporary is the result of TemporaryChanges.
func Changes(s Step, table *fsm.Table, temporary []fsm.Change) iter.Seq[fsm.Change] {
	return func(yield func(fsm.Change) bool) {
		rest := temporary
		// Removed and Put share no key, so Diff yields the keys of both in order. New is nil for a removed key.
		for permanent := range fsm.Diff(s.Removed, s.Put) {
			for len(rest) > 0 && bytes.Compare(rest[0].Key, permanent.Key) < 0 {
				if !yield(rest[0]) {
					return
				}
				rest = rest[1:]
			}
			before := table.Item(permanent.Key)
			after := before
			if len(rest) > 0 && bytes.Equal(rest[0].Key, permanent.Key) {
				after = rest[0].NewItem()
				rest = rest[1:]
			}
			if !yield(fsm.NewChange(permanent.Key, before, after.WithPermanent(permanent.New))) {
				return
			}
		}
		for _, change := range rest {
			if !yield(change) {
				return
			}
		}
	}
}

// CountLost returns how many of the removed entries count toward max-removal: the permanent ones, unless they have only become
// temporary. That happens to all temporary values when a FlatCopy becomes a LayeredCopy.
func CountLost(s Step, before *fsm.Table, changes iter.Seq[fsm.Change], removed int) int {
	if dict.IsPattern(before.Type) {
		// The keys of a pattern table are line numbers, so its changes do not show which rules are gone. Those are counted instead.
		madeTemporary := s.countTemporaryRules(before.Permanent()) - s.countTemporaryRules(s.Put)
		return max(0, removed-max(0, madeTemporary))
	}
	lost := 0
	for entry := range changes {
		isRemoved := entry.OldItem().Permanent.Value != nil && entry.NewItem().Permanent.Value == nil
		if isRemoved && !s.hasTemporaryValue(entry.Key) {
			lost++
		}
	}
	return lost
}

// countTemporaryRules returns how many rules in the lines of a pattern table are for networks with a temporary value in the step.
func (s Step) countTemporaryRules(lines *packed.Table) int {
	rules := 0
	for rule := range pattern.NetworkRules(pattern.Text(lines.After(nil))) {
		if s.hasTemporaryValue(pattern.AppendNetwork(nil, rule.Network)) {
			rules++
		}
	}
	return rules
}

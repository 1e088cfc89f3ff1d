package threeway

// A key can have several values at once: a permanent one, a temporary one that a person has set, and the bans of several jails. A change
// may write only some of them. This file has sets of those values, by which an undo tells whether two changes of one key overlap.

import (
	"time"

	"postraft/dict"
	"postraft/ops/tables/changeset"
	"postraft/ops/tables/hold"
)

// A valueSet selects some of the values of a key. The zero value selects none. For example, a ban by the jail sasl touches the set
// {permanent: false, temporary: [sasl]}.
type valueSet struct {
	permanent bool
	temporary hold.Holders
}

// allValues returns the set of every value of a key. The manual holder is enough, because a manual write replaces all bans.
func allValues() valueSet {
	return valueSet{permanent: true, temporary: hold.Manual()}
}

// differingValues returns the values that differ between two items. A temporary value that has expired counts as absent.
func differingValues(a, b dict.Item, now time.Time) valueSet {
	return valueSet{permanent: !samePermanent(a, b), temporary: hold.Changed(a, b, now)}
}

// samePermanent reports whether two items have the same permanent value and note. The position of a cidr rule does not count.
func samePermanent(a, b dict.Item) bool {
	return changeset.SameValue(a.Permanent.Value, b.Permanent.Value) && a.Permanent.Note == b.Permanent.Note
}

func (s valueSet) isEmpty() bool {
	return !s.permanent && len(s.temporary) == 0
}

func (s valueSet) union(other valueSet) valueSet {
	return valueSet{permanent: s.permanent || other.permanent, temporary: s.temporary.With(other.temporary)}
}

func (s valueSet) hasOnlyBans() bool {
	return len(s.temporary) > 0 && !s.temporary.HasManual() && !s.permanent
}

func (s valueSet) containsAll(other valueSet) bool {
	union := s.union(other)
	return union.permanent == s.permanent && len(union.temporary) == len(s.temporary)
}

func (s valueSet) overlaps(other valueSet) bool {
	return s.permanent && other.permanent || s.temporary.Overlaps(other.temporary)
}

// overwritesAnyOf reports whether writing the values in s replaces at least one value in other.
func (s valueSet) overwritesAnyOf(other valueSet) bool {
	replacesAllBans := s.temporary.HasManual()
	return s.overlaps(other) || replacesAllBans && len(other.temporary) > 0
}

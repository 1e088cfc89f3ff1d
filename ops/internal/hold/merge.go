package hold

// This file compares and merges two versions of a key by holder, so that the undo of a restore can treat each ban separately. A holder is
// a Jail. The zero Jail stands for the person who has put a temporary value.

import (
	"bytes"
	"slices"
	"time"

	"postraft/dict"
)

// Holders is a set of holders.
type Holders []Jail

// Person returns the set of the one holder that is no jail.
func Person() Holders {
	return Holders{Jail{}}
}

// With returns the union of two sets.
func (s Holders) With(other Holders) Holders {
	for _, holder := range other {
		if !s.has(holder) {
			s = append(slices.Clip(s), holder)
		}
	}
	return s
}

// HasPerson reports whether the set has the holder that is no jail.
func (s Holders) HasPerson() bool {
	return slices.Contains(s, Jail{})
}

// Overlaps reports whether two sets have a holder in common.
func (s Holders) Overlaps(other Holders) bool {
	return slices.ContainsFunc(other, s.has)
}

func (s Holders) has(holder Jail) bool {
	return slices.ContainsFunc(s, func(member Jail) bool {
		if member.Name == "" {
			return holder.Name == "" // For owns, no name would mean all jails of a host.
		}
		return member.owns(Hold{Jail: holder})
	})
}

// Changed returns the holders whose hold differs between two items. A hold that has expired counts as absent.
func Changed(before, after dict.Item, now time.Time) Holders {
	oldHolds := activeHolds(before, now)
	newHolds := activeHolds(after, now)
	var changed Holders
	for _, h := range slices.Concat(oldHolds, newHolds) {
		isInBoth := slices.ContainsFunc(oldHolds, h.equal) && slices.ContainsFunc(newHolds, h.equal)
		if !isInBoth && !changed.has(h.Jail) {
			changed = append(changed, h.Jail)
		}
	}
	return changed
}

func (h Hold) equal(other Hold) bool {
	return h.Jail == other.Jail && h.Until.Equal(other.Until) && bytes.Equal(h.Value, other.Value) && h.Remark == other.Remark
}

// Merge returns item with the holds that some holders have in another item, instead of those that they have in item.
func Merge(item, other dict.Item, holders Holders, now time.Time) dict.Item {
	if len(holders) == 0 || !holders.Overlaps(Changed(item, other, now)) {
		return item
	}
	holds := slices.DeleteFunc(activeHolds(item, now), func(h Hold) bool { return holders.has(h.Jail) })
	for _, h := range activeHolds(other, now) {
		if holders.has(h.Jail) {
			holds = append(holds, h)
			// In a cidr table, the ban must still precede the rules that it has preceded in the other item.
			item.Temporary.Rank = max(item.Temporary.Rank, other.Temporary.Rank)
		}
	}
	return withHolds(item, holds)
}

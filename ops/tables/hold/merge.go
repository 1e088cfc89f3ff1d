package hold

import (
	"bytes"
	"slices"
	"time"

	"postraft/dict"
)

// This file compares and merges two versions of a key, so that the undo of a restore can treat each ban separately.
//
// For example, with the jails sasl and recidive:
//
//	target                             sasl until 12:00, recidive until 18:00
//	source                             sasl until 14:00
//	Changed(target, source)            sasl, recidive
//	CopyHolds(target, source, sasl)    sasl until 14:00, recidive until 18:00
//
// A hold that has expired counts as absent.

// Holders is a set of those who have a hold on a key. Nil is the empty set. Besides jails, it can have the "manual holder": the zero Jail,
// which stands for anybody who runs a put with an expiry.
type Holders []Jail

// Manual returns the set that contains only the manual holder.
func Manual() Holders {
	return Holders{Jail{}}
}

// HasManual reports whether the set contains the manual holder.
func (s Holders) HasManual() bool {
	return slices.Contains(s, Jail{})
}

// With returns the union of two sets, and modifies neither.
func (s Holders) With(other Holders) Holders {
	union := slices.Clone(s)
	for _, holder := range other {
		if !union.contains(holder) {
			union = append(union, holder)
		}
	}
	return union
}

// Overlaps reports whether two sets have a holder in common.
func (s Holders) Overlaps(other Holders) bool {
	return slices.ContainsFunc(other, s.contains)
}

func (s Holders) contains(holder Jail) bool {
	return slices.ContainsFunc(s, func(member Jail) bool { return isSameHolder(member, holder) })
}

// isSameHolder reports whether a and b are both the manual holder, or both the same jail.
func isSameHolder(a, b Jail) bool {
	if a.Name == "" || b.Name == "" {
		return a.Name == b.Name
	}
	// Unlike ==, owns ignores the case of the host name, and a node that is unknown.
	return a.owns(Hold{Jail: b})
}

// Changed returns the holders whose hold was added, removed or modified between two versions of a key.
func Changed(before, after dict.Item, now time.Time) Holders {
	oldHolds := activeHolds(before, now)
	newHolds := activeHolds(after, now)
	var changed Holders
	for _, h := range slices.Concat(oldHolds, newHolds) {
		isUnchanged := slices.ContainsFunc(oldHolds, h.equal) && slices.ContainsFunc(newHolds, h.equal)
		if !isUnchanged && !changed.contains(h.Jail) {
			changed = append(changed, h.Jail)
		}
	}
	return changed
}

func (h Hold) equal(other Hold) bool {
	return h.Jail == other.Jail && h.Until.Equal(other.Until) && bytes.Equal(h.Value, other.Value) && h.Remark == other.Remark
}

// CopyHolds returns target with the holds of the selected holders taken from source. A selected holder that has no hold in source
// loses its hold. All other holds stay as they are in target.
func CopyHolds(target, source dict.Item, selected Holders, now time.Time) dict.Item {
	if len(selected) == 0 || !selected.Overlaps(Changed(target, source, now)) {
		return target
	}
	isSelected := func(h Hold) bool { return selected.contains(h.Jail) }
	isNotSelected := func(h Hold) bool { return !isSelected(h) }
	kept := slices.DeleteFunc(activeHolds(target, now), isSelected)
	copied := slices.DeleteFunc(activeHolds(source, now), isNotSelected)

	if len(copied) > 0 {
		// In a cidr table, the rule with the higher rank matches first. A copied ban must match at least as early as it did in source.
		target.Temporary.Rank = max(target.Temporary.Rank, source.Temporary.Rank)
	}
	return withHolds(target, slices.Concat(kept, copied))
}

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

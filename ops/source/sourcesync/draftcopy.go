package sourcesync

// A sync of a fallback copy looks up only the keys whose rows have changed since the stored version. A look stores nothing, so it would
// repeat the same lookups every time. Instead, it applies its update to a draft: the copy as the syncs would have left it, in this node's
// memory. The next look builds on the draft.
//
// Invariant: the draft and the stored copy can differ only in the answers for the suspects. An update makes each probe that it has touched
// a suspect, and a comparison acquits those whose two answers agree.

import (
	"slices"

	"postraft/fsm"
	"postraft/ops/source"
	"postraft/ops/source/internal/copyfill"
)

// A draftCopy is a fallback copy with the updates of the looks so far.
type draftCopy struct {
	stored   *fsm.Table   // the version from which it has started
	progress copyProgress // its replacement has the entries of the draft, from the first update on

	storedKeys    int             // the number of probes that the stored copy finds
	suspects      map[string]bool // by probe
	hasUnanswered bool            // the last update has left lookups for the next one
}

// orNewFor returns the draft, which may be nil, if it has started from the given version of a copy. Otherwise it returns a new one.
func (d *draftCopy) orNewFor(stored *fsm.Table) *draftCopy {
	if d != nil && d.stored.Version == stored.Version {
		return d
	}
	return &draftCopy{stored: stored, suspects: map[string]bool{}}
}

// compareDraft applies the update that a look has read to a draft, and compares that with the stored copy. isKnown is false while lookups
// are outstanding, unless the others have shown a change.
func (b *batch) compareDraft(t *tableSync, draft *draftCopy) (difference tableDifference, isKnown bool) {
	update := t.outcome.Update
	if update != nil {
		draft.addSuspects(update)
		updated := b.updatedEntries(t)
		draft.progress.recordUpdate(updated)
		draft.progress.setReplacement(updated)
	}

	if draft.hasUnanswered {
		// The keys that wait for their lookups have no answer in the draft, so only this update's new values can be compared.
		hasChangedKey := update != nil && draft.changesAny(keysChangedInDatabase(update))
		return tableDifference{hasChangedKey: hasChangedKey}, hasChangedKey
	}

	difference = draft.compare()
	// An update has read all rows. A round without one may have skipped the large tables.
	difference.isComplete = update != nil || b.effort != source.WhatIsDue
	return difference, true
}

func (d *draftCopy) addSuspects(update *source.FallbackUpdate) {
	if isFirst := d.progress.currentReplacement() == nil; isFirst {
		d.storedKeys = update.Found
	}
	d.hasUnanswered = update.Unanswered > 0
	for key := range update.Edits {
		d.suspects[key] = true
	}
	for _, probe := range update.Unproven {
		d.suspects[probe] = true // A probe that is not found has no entry, so its answer can change without an edit.
	}
}

// changesAny reports whether the draft has a new value for one of some probes, for which the stored copy has an answer.
func (d *draftCopy) changesAny(probes []string) bool {
	comparison := copyfill.NewComparison(d.stored.Permanent(), d.progress.currentReplacement())
	return slices.ContainsFunc(probes, func(probe string) bool { return comparison.ChangeOf(probe) == copyfill.ProbeChanged })
}

// compare returns how the draft differs from the stored copy, and acquits the other suspects.
func (d *draftCopy) compare() tableDifference {
	difference := tableDifference{storedKeys: d.storedKeys}
	if len(d.suspects) == 0 {
		return difference
	}
	comparison := copyfill.NewComparison(d.stored.Permanent(), d.progress.currentReplacement())
	for probe := range d.suspects {
		switch comparison.ChangeOf(probe) {
		case copyfill.ProbeChanged:
			difference.hasChangedKey = true
		case copyfill.ProbeDeleted:
			difference.deletedKeys = append(difference.deletedKeys, probe)
		case copyfill.ProbeUnchanged:
			delete(d.suspects, probe)
		}
	}
	return difference
}

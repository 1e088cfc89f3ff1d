package sourcesync

// A fallback copy stores the server's answers to probes. A probe is a key such as ann@example.com, or a template such as
// {user}@example.com, which stands for all users that the database lacks. A sync computes an update, by looking up only the probes whose
// rows have changed since the stored version.
//
// A comparison stores nothing, so it would repeat the same lookups every time. Instead, it applies its update to a draft of the copy, in
// this node's memory, and the next comparison builds on the draft:
//
//	the server's row for ann   stored copy   draft   keys to recheck   result
//	bob                        bob           bob     none              equal
//	changes to eve             bob           eve     ann               changed
//	stays eve                  bob           eve     ann               changed, without a new lookup
//	changes back to bob        bob           bob     none              equal
//
// Invariant: the draft and the stored copy give the same answer for every probe that is not among the keys to recheck.

import (
	"slices"

	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/source"
	"postraft/ops/source/internal/copyfill"
)

// A draftCopy is a fallback copy plus the updates that could not be stored. Call resetUnlessBasedOn before each update.
type draftCopy struct {
	stored     *fsm.Table   // the version on which the draft is based
	storedKeys int          // the number of probes that this version finds
	progress   copyProgress // holds the entries of the draft, where a batch expects them

	keysToRecheck     map[string]bool // the probes whose answers may differ from the stored ones
	hasPendingLookups bool            // the last update has left some lookups for the next one
}

// resetUnlessBasedOn starts an empty draft, unless the present one is based on the given version of the copy.
func (d *draftCopy) resetUnlessBasedOn(stored *fsm.Table) {
	if d.stored == nil || d.stored.Version != stored.Version {
		*d = draftCopy{stored: stored, keysToRecheck: map[string]bool{}}
	}
}

// entries returns the entries of the draft, or nil before the first update.
func (d *draftCopy) entries() *packed.Table {
	return d.progress.currentReplacement()
}

// apply takes an update, and the entries of the draft after it.
func (d *draftCopy) apply(update *source.FallbackUpdate, updatedEntries *packed.Table) {
	if d.entries() == nil {
		d.storedKeys = update.Found // Only the first update counts the stored copy. Later ones count the draft.
	}
	d.hasPendingLookups = update.Unanswered > 0
	for key := range update.Edits {
		d.keysToRecheck[key] = true
	}
	for _, probe := range update.Unproven {
		d.keysToRecheck[probe] = true // A probe that is not found has no entry, so its answer can change without an edit.
	}
	d.progress.recordUpdate(updatedEntries)
	d.progress.setReplacement(updatedEntries)
}

// skipUpdate is for an update that is not applied. It makes the next comparison compute the update again.
func (d *draftCopy) skipUpdate() {
	d.progress.discardUpdate(nil)
}

// compareWithStored returns how the draft differs from the stored copy. justChanged lists the probes for which the last read has found a
// new value. isKnown is false while lookups are pending, unless justChanged already shows a difference.
func (d *draftCopy) compareWithStored(justChanged []string, hasReadAllRows bool) (difference tableDifference, isKnown bool) {
	if d.hasPendingLookups {
		// A probe that waits for its lookup has no answer in the draft, so a recheck would mistake it for changed or deleted.
		hasChangedKey := d.hasChangedAnswer(justChanged)
		return tableDifference{hasChangedKey: hasChangedKey}, hasChangedKey
	}
	difference = d.recheckKeys()
	difference.isComplete = hasReadAllRows
	return difference, true
}

// hasChangedAnswer reports whether the draft contradicts the stored copy with a new value for one of some probes.
func (d *draftCopy) hasChangedAnswer(probes []string) bool {
	if len(probes) == 0 {
		return false
	}
	versions := copyfill.NewComparison(d.stored.Permanent(), d.entries())
	return slices.ContainsFunc(probes, func(probe string) bool { return versions.ChangeOf(probe) == copyfill.ProbeChanged })
}

// recheckKeys compares the two answers for each key to recheck. A key whose answers agree need not be checked again.
func (d *draftCopy) recheckKeys() tableDifference {
	difference := tableDifference{storedKeys: d.storedKeys}
	if len(d.keysToRecheck) == 0 {
		return difference
	}
	versions := copyfill.NewComparison(d.stored.Permanent(), d.entries())
	for probe := range d.keysToRecheck {
		switch versions.ChangeOf(probe) {
		case copyfill.ProbeChanged:
			difference.hasChangedKey = true
		case copyfill.ProbeDeleted:
			difference.deletedKeys = append(difference.deletedKeys, probe)
		case copyfill.ProbeUnchanged:
			delete(d.keysToRecheck, probe)
		}
	}
	return difference
}

package copyfill

// Most edits of an update change no answer: they renew proofs, or store a key that the copy had no answer for. A caller that cannot store
// the update must know whether the stored copy would now answer wrongly. So this file looks a probe up in both versions of the copy:
//
//	stored copy   updated copy   the stored copy is
//	bob           bob            right
//	no answer     anything       right, because it defers the mail
//	bob           eve            wrong: changed
//	not found     eve            wrong: changed
//	bob           not found      wrong: deleted

import "postraft/dict/fallback/copytable"

// A ProbeChange says what has become of the answer for a probe.
type ProbeChange int

// The changes.
const (
	ProbeUnchanged ProbeChange = iota
	ProbeChanged
	ProbeDeleted
)

// A Comparison compares the answers of a stored copy with those after an update. It is not meaningful for a probe that the update has
// left unanswered.
type Comparison struct {
	stored         *copytable.Copy
	updated        *copytable.Copy
	updatedEntries Stored
}

// NewComparison returns the comparison of two versions of a copy.
func NewComparison(stored, updated Stored) Comparison {
	return Comparison{stored: openCopy(stored), updated: openCopy(updated), updatedEntries: updated}
}

func openCopy(entries Stored) *copytable.Copy {
	return copytable.New(func(key []byte) []byte {
		value, _ := entries.Get(key)
		return value
	})
}

// ChangeOf returns what has become of the answer for a probe. Any other entry of a copy counts as unchanged.
func (c Comparison) ChangeOf(probe string) ProbeChange {
	if !copytable.IsProbe(probe) {
		return ProbeUnchanged
	}
	key := inventedKeys()[0].Fill(probe) // A template is looked up as a key that it stands for.
	before := c.stored.Lookup(key)
	after := c.updated.Lookup(key)
	_, hasEntry := c.updatedEntries.Get([]byte(probe))

	// A copy may drop the probe of a key that no row has. But an unknown answer with an entry is a value that must not be stored.
	isAbsent := after.Status == copytable.NotFound || after.Status == copytable.Unknown && !hasEntry
	switch {
	case before.Status == copytable.Unknown || before.Agrees(after):
		return ProbeUnchanged
	case !isAbsent:
		return ProbeChanged
	case before.Status == copytable.Found:
		return ProbeDeleted
	default:
		return ProbeUnchanged
	}
}

package copylag

// All relays have the same copy, but not the same evidence. Suppose that mx2 is switched off while mx1 sees a changed forward, and returns
// after the server has failed. It cannot look any more, and would use the old forward. So a relay publishes a difference that it has
// seen, as a sighting, and the others take that over.
//
// Invariant: a sighting names the version of the copy that has differed, and says nothing about a newer one. Otherwise one relay that was
// cut off from the cluster would stop the mail of all others.
//
// The two minutes and a denied privilege are never published, because they are no difference. Nor is what a standby process has seen,
// because the version of its copy is not known.

import "time"

// A Sighting is a difference that an agent has seen itself. It is sent to other nodes, so the JSON names must not change.
type Sighting struct {
	Version    uint64     `json:"version"`
	Difference Difference `json:"difference"`
	Generation uint64     `json:"generation"` // tells two sightings in one version apart
}

// UseVersions lets the Tracker of an agent make sightings. versionOf returns the present version of a copy, or 0 if there is none, and
// must not block. UseVersions must be called before the first lookup.
func (t *Tracker) UseVersions(versionOf func(table string) uint64) {
	t.versionOf = versionOf
}

// Sighting returns what this relay should publish about a table, if anything.
func (t *Tracker) Sighting(table string) (sighting Sighting, exists bool) {
	record := t.Record(table)
	if record.DifferingVersion == 0 {
		return Sighting{}, false
	}
	sighting = Sighting{Version: record.DifferingVersion, Difference: DeletedKey, Generation: record.Generation}
	if record.HasChangedKey {
		sighting.Difference = ChangedKey
	}
	return sighting, true
}

// TakeOver adds the sighting of another relay to the evidence about a table, unless this relay has a newer version of the copy. The caller
// must pass each sighting only once, because a later look may have refuted it.
func (t *Tracker) TakeOver(table string, sighting Sighting) {
	if t.syncState(table) == Working || t.versionOf(table) > sighting.Version {
		return
	}
	t.update(table, func(r Record) Record { return r.withDifference(sighting.Difference, time.Now(), 0) })
}

// NoteWithheldAnswers records that a copy has got a new version, in which some keys merely have no answer. That corrects no other key, so a
// sighting in the previous version holds for the new one too.
func (t *Tracker) NoteWithheldAnswers(table string, previousVersion, version uint64) {
	t.update(table, func(r Record) Record {
		if r.DifferingVersion != 0 && r.DifferingVersion == previousVersion {
			r.DifferingVersion = max(previousVersion, version)
		}
		return r
	})
}

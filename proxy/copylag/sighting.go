package copylag

// All relays have the same copy, but each collects its own evidence. A relay that was down would therefore trust an outdated copy. So a
// relay publishes a difference that it has seen, as a sighting, and the others add it to their evidence:
//
//	Monday      mx2 is switched off, and quorum is lost. Both relays have version 7 of the copy.
//	Tuesday     A forward changes on the server. mx1 sees that, and publishes "version 7 has a changed key".
//	Wednesday   The server fails, and mx2 returns. It receives the sighting, and does not use the old forward.
//
// Invariant: a sighting counts only against the version of the copy that it names, and older ones. Otherwise one relay that was cut off
// from the cluster would stop the mail of all others.
//
// An exceeded uptime limit and a denied privilege are never published, because they show no difference. Nor is a difference that a
// standby process has seen, because the version of its copy is not known.

import "time"

// notPublished is the version of a difference that this relay must not publish as a sighting of its own.
const notPublished = 0

// A Sighting is a difference that an agent has seen itself. It is sent to other nodes, so the JSON names must not change.
type Sighting struct {
	Version    uint64     `json:"version"`
	Difference Difference `json:"difference"`
	Generation uint64     `json:"generation"` // tells two sightings in one version apart
}

// UseVersions lets the Tracker of an agent make sightings; until then, every version counts as 0. versionOf returns the present version of
// a copy, or 0 if there is none, and must not block. UseVersions must be called before the first lookup.
func (t *Tracker) UseVersions(versionOf func(table string) uint64) {
	t.versionOf = versionOf
}

// Sighting returns what this relay should publish about a table, if anything.
func (t *Tracker) Sighting(table string) (sighting Sighting, exists bool) {
	record := t.Record(table)
	if record.DifferingVersion == notPublished {
		return Sighting{}, false
	}
	sighting = Sighting{Version: record.DifferingVersion, Difference: DeletedKey, Generation: record.Generation}
	if record.HasChangedKey {
		sighting.Difference = ChangedKey
	}
	return sighting, true
}

// NoteSighting adds the sighting of another relay to the evidence about a table, unless this relay's syncs work, or it has a newer version
// of the copy. The caller must pass each sighting only once, because a later comparison may have refuted it.
func (t *Tracker) NoteSighting(table string, sighting Sighting) {
	if t.syncState(table) == Working || t.versionOf(table) > sighting.Version {
		return
	}
	t.update(table, func(r Record) Record { return r.withDifference(sighting.Difference, time.Now(), notPublished) })
}

// NoteWithheldAnswers records that a copy has got a new version, in which some keys merely have no answer. That corrects no other key, so a
// sighting in the previous version holds for the new one too.
func (t *Tracker) NoteWithheldAnswers(table string, previousVersion, version uint64) {
	t.update(table, func(r Record) Record {
		if r.DifferingVersion != notPublished && r.DifferingVersion == previousVersion {
			r.DifferingVersion = max(previousVersion, version)
		}
		return r
	})
}

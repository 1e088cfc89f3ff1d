package adoptedfile

// A list without Original.HasBase stems from a merge that could leave out single keys. Its Digest is not that of a version, but of the
// entries that had reached the table. A file that was discovered after the store was lost has no digest at all.
//
// Invariant: finding the base of such a file changes no entry. The base is the last version that the agent had seen. The keys that had not
// reached the table are reported as left out. Only an edit that nobody had seen yet, because the agent was down, is then merged.

import (
	"time"

	"postraft/fsm/packed"
	"postraft/ops/api"
)

// inheritWithoutReading gives a file its base if no version must be compared for that, which is the usual case.
func (o *Original) inheritWithoutReading(store Store) {
	if o.Index.Type == "" {
		o.chooseIndex(time.Now())
	}
	store.forgetOwnWriteBefore(o.Table, o.Seen.Stats)
	files, err := o.Locate()
	if err != nil {
		return
	}
	isFullyMerged := o.isLastSeen(files) && o.Seen.Digest == o.Digest && o.TextDigest != ""
	isUnreadable := CheckReadable(files.Path) != nil
	if !isFullyMerged && !isUnreadable {
		return
	}

	// An unreadable file was merged by root, which has left the stat of its text.
	hasUnmergedEdit := !isFullyMerged && (o.WasReported || o.seenStats(files).Text != o.Stat)
	if !hasUnmergedEdit {
		o.BaseStamp = files.Version
		o.markSeen(files)
	}
	o.HasBase = true
	o.WasReported = false
	if o.Digest != "" {
		o.Trail = o.Trail.With(o.Digest)
	}
}

// isLastSeen reports whether the present version is the one that is on record.
func (o Original) isLastSeen(files Files) bool {
	present := o.seenStats(files)
	if o.IndexedAs != "" {
		return present.Database == o.Seen.Stats.Database
	}
	return present.Text == o.Seen.Stats.Text
}

// IsInherited reports whether the present version is to become the base without a merge.
func (o Original) IsInherited(files Files) bool {
	return !o.HasBase && (o.isLastSeen(files) || o.WasReported || o.Seen.Digest == "")
}

// inherit gives a file its base. version has the entries of the present files.
func (t *Tracker) inherit(f *TrackedFile, request Request, files Files, version *packed.Table) error {
	if !f.IsInherited(files) {
		if seen := t.store.version(f.Table, f.Seen.Digest); seen != nil {
			version = seen
			files = Files{}
		}
	}
	merge := t.newMerge(f, request, files, version)
	if f.TextDigest == "" && f.IndexedAs != "" {
		// The text of the migration is unknown, and the present one is the closest to it.
		merge.result.OldText, _ = request.Reader.readText(f.AdoptedFile)
	}
	if merge.base == nil {
		return t.Discard(merge)
	}
	return t.leaveOutAll(merge, api.LeftOutUpgrade)
}

package adoptedfile

// This file upgrades the old format of the agent's list of migrated files. That format has no base, because its merge worked key by key and
// could skip some. Instead it stores these facts about a file such as /etc/postfix/virtual:
//
//	Digest          the entries that have reached the table
//	LastSeen        the version that the agent has last processed
//	HadEditWarning  whether the agent was warning of an edit that it had not merged
//
// Invariant: the upgrade changes no entry of a table. It chooses the base like this:
//
//	1   all of the present version has reached the table    the present version, without reading it
//	2   the agent may not read the file                     the entries that have reached the table; an unmerged edit is then held
//	3   the agent has processed it, or has warned of it     the present version; its unmerged keys are reported as left out
//	4   it was edited while the agent was down              the last processed version, as in case 3; the edit is then merged as usual
//
// A file that is discovered after the list was lost has none of those facts, and is handled as in case 3.

import (
	"time"

	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
)

// upgradeAtStart handles the cases 1 and 2, which need neither the entries of the file nor the table.
func (o *Original) upgradeAtStart(store Store) {
	if o.Index.Type == "" {
		o.chooseIndex(time.Now())
	}
	store.forgetOwnWriteBefore(o.Table, o.LastSeen.Stats)
	files, err := o.Locate()
	if err != nil {
		return // The first examination that finds the file upgrades it.
	}

	// A warning may be about a version that was held before a downgrade. That is on record as seen, but has not been merged.
	isFullyMerged := o.isLastSeen(files) && o.LastSeen.Digest == o.Digest && o.TextDigest != ""
	isReadable := CheckReadable(files.VersionPath) == nil
	if isReadable && (!isFullyMerged || o.HadEditWarning) {
		return
	}
	// Only root has merged an unreadable file, and has then stored the size and time of its text.
	isMergedByRoot := !o.HadEditWarning && o.statsOf(files).Text == o.Stat
	if isFullyMerged || isMergedByRoot {
		o.BaseStamp = files.VersionStamp
		o.markSeen(files)
	}
	o.HasBase = true
	o.HadEditWarning = false
	if o.Digest != "" {
		o.Trail = o.Trail.With(o.Digest)
	}
}

// IsUpgradedToBase reports whether case 3 applies, so that the present version is no edit.
func (o Original) IsUpgradedToBase(files Files) bool {
	if o.HasBase {
		return false
	}
	hasNoRecord := o.LastSeen.Digest == ""
	return o.isLastSeen(files) || o.HadEditWarning || hasNoRecord
}

func (o Original) isLastSeen(files Files) bool {
	present := o.statsOf(files)
	if o.Layout() == TextAndIndexed {
		return present.Database == o.LastSeen.Stats.Database
	}
	return present.Text == o.LastSeen.Stats.Text
}

// upgrade handles the cases 3 and 4.
func (e *examination) upgrade(present *packed.Table) error {
	f := e.file
	merge := e.newMerge(e.files, present)
	if !f.IsUpgradedToBase(e.files) {
		if lastSeen := e.tracker.store.version(f.Table, f.LastSeen.Digest); lastSeen != nil {
			merge = e.newMerge(Files{}, lastSeen)
		}
	}
	if f.TextDigest == "" && f.Layout() == TextAndIndexed {
		// The text of the migration is unknown. The present one takes its place, so that an outdated line still deletes nothing.
		merge.result.OldText = e.readText()
	}
	if !merge.hasBase {
		return e.tracker.Discard(merge) // It is unknown which keys are unmerged.
	}
	return e.tracker.leaveOutAll(merge, api.LeftOutUpgrade)
}

// A SeenVersion is the field of the old format that identifies a version by its size and modification time. The agent still fills it,
// because the previous release merges every version that it does not find there, and a downgrade must change no entry.
type SeenVersion struct {
	Stats  SeenStats `json:"stats"`
	Digest string    `json:"digest"` // of the version with which the next one is compared
}

// SeenStats has the sizes and modification times of a SeenVersion.
type SeenStats struct {
	Text     fsutil.Stat `json:"text"`              // of Original.Path, even if that is an indexed file
	Database fsutil.Stat `json:"database,omitzero"` // only for TextAndIndexed
}

// markSeen records that the agent has examined some files, whether their version was merged or held.
func (o *Original) markSeen(files Files) {
	o.LastSeen = SeenVersion{Stats: o.statsOf(files), Digest: o.Digest}
}

func (o Original) statsOf(files Files) SeenStats {
	if o.Layout() == TextAndIndexed {
		return SeenStats{Text: files.TextStamp.Stat, Database: files.VersionStamp.Stat}
	}
	return SeenStats{Text: files.VersionStamp.Stat}
}

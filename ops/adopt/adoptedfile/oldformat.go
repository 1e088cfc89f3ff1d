package adoptedfile

// Earlier releases stored a migrated file, such as /etc/postfix/virtual, without a base. Their merge worked key by key and could skip keys,
// so Original.Digest described only the entries that had reached the table. This file upgrades such a record by choosing its base.
//
// Invariant: the upgrade changes no entry of a table. Suppose that the file says "sales@ eve", and that the old merge has kept "sales@ bob"
// in the table. The file then becomes the base as it is, and the status tells the operator about sales@.

import (
	"time"

	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
)

// An upgradeCase says what the old record knows about the present version of a file.
type upgradeCase int

const (
	// fullyMerged: the table has received all of the version, which becomes the base without being read.
	fullyMerged upgradeCase = iota

	// unreadableEdit: the version may have an edit, and the agent may not read it. The old digest becomes the base, so the edit is held.
	unreadableEdit

	// partlyMerged: the agent has seen the version, and may have skipped keys. It becomes the base, and those keys are reported. This also
	// applies to a file that was discovered after the list had been lost.
	partlyMerged

	// editedWhileDown: the agent has not seen the version. The last one that it has seen is upgraded as for partlyMerged, and the edit is
	// then merged as usual.
	editedWhileDown
)

func (o Original) upgradeCaseOf(files Files) upgradeCase {
	isSeen := o.isLastSeen(files)
	hasReachedTable := isSeen && o.LastSeen.Digest == o.Digest && o.TextDigest != ""

	if CheckReadable(files.VersionPath) != nil {
		// "postraft adopt" has merged such a file as root, and has stored the size and time of its text.
		isMergedByRoot := !o.HadEditWarning && o.statsOf(files).Text == o.Stat
		if hasReachedTable || isMergedByRoot {
			return fullyMerged
		}
		return unreadableEdit
	}

	// A version that was held before a downgrade is on record as seen. Only the warning shows that it has not reached the table.
	hasNoRecord := o.LastSeen.Digest == ""
	switch {
	case hasReachedTable && !o.HadEditWarning:
		return fullyMerged
	case isSeen, o.HadEditWarning, hasNoRecord:
		return partlyMerged
	default:
		return editedWhileDown
	}
}

// upgradeAtStart handles the cases that need neither the entries of the file nor the table. The first examination handles the others.
func (o *Original) upgradeAtStart(store Store) {
	if o.Index.Type == "" {
		o.chooseIndex(time.Now())
	}
	store.forgetOwnWriteBefore(o.Table, o.LastSeen.Stats)
	files, err := o.Locate()
	if err != nil {
		return
	}
	switch o.upgradeCaseOf(files) {
	case fullyMerged:
		o.keepDigestAsBase()
		o.BaseStamp = files.VersionStamp
		o.markSeen(files)
	case unreadableEdit:
		o.keepDigestAsBase()
	}
}

func (o *Original) keepDigestAsBase() {
	o.HasBase = true
	o.HadEditWarning = false
	if o.Digest != "" {
		o.Trail = o.Trail.With(o.Digest)
	}
}

// IsUpgradedToBase reports whether the upgrade makes the present version the base, so that it is no edit.
func (o Original) IsUpgradedToBase(files Files) bool {
	if o.HasBase {
		return false
	}
	upgrade := o.upgradeCaseOf(files)
	return upgrade == fullyMerged || upgrade == partlyMerged
}

func (o Original) isLastSeen(files Files) bool {
	present := o.statsOf(files)
	if o.Layout() == TextAndIndexed {
		return present.Database == o.LastSeen.Stats.Database
	}
	return present.Text == o.LastSeen.Stats.Text
}

// upgrade gives a file its base during its first examination. present has the entries of the present version.
func (e *examination) upgrade(present *packed.Table) error {
	f := e.file
	merge := e.newMerge(e.files, present)
	if f.upgradeCaseOf(e.files) == editedWhileDown {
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

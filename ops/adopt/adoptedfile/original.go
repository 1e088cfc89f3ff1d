package adoptedfile

// This file has what is remembered about a migrated file between two checks, and the events that change it. For example, somebody runs
// "touch /etc/postfix/virtual". The next check reads the file, finds the same entries, and calls markOnlyTouched. That stores the new
// modification time, so later checks need not read the file, even after a restart.
//
// An Original is stored as JSON, which other releases read too, so its JSON names must not change.

import (
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
)

// An Original is the file from which a table was migrated.
type Original struct {
	// AdoptedFile has the path, and two digests of entries. Digest is of those that the table has got from the file. TextDigest is of
	// those that the file had at its last merge, or at the migration. An empty digest is unknown.
	api.AdoptedFile

	// Stat is the size and the modification time of the file when it last had the entries of TextDigest. It is zero if stat(2) is denied.
	fsutil.Stat

	IsEdited  bool `json:"edited,omitempty"`  // the operator is warned about the file
	IsRetired bool `json:"retired,omitempty"` // Postfix reads the file again, on purpose

	// Permissions are those that the file and its database had at the last check that found them. They may be zero.
	Permissions TablePermissions `json:"permissions,omitzero"`

	// WasRemoved is true if the file has been missing since it last had the entries of TextDigest.
	WasRemoved bool `json:"removed,omitempty"`

	// WasRebuilt is true if Postfix's postmap(1) has built a database, such as virtual.db, from the file while it had dormant edits.
	WasRebuilt bool `json:"rebuilt,omitempty"`

	// DatabaseStat is the stat of that database at the last check.
	DatabaseStat fsutil.Stat `json:"database_stamp,omitzero"`

	// IndexedAs is Postfix's name for that database, such as hash:/etc/postfix/virtual. It is empty if there is none, or it is unknown.
	IndexedAs string `json:"indexed_as,omitempty"`

	// EmptiedStat is zero unless the file has no entries, and the operator has acknowledged that. It is then the stat of the empty file.
	EmptiedStat fsutil.Stat `json:"emptied_stamp,omitzero"`

	// LastMerge is zero until the agent knows a version with which it can compare the next one, as after an upgrade.
	LastMerge LastMerge `json:"last_merge,omitzero"`
}

// A LastMerge describes the version of a file that the agent has last merged, or else the version of the migration.
type LastMerge struct {
	Stats  Stats  `json:"stats"`
	Digest string `json:"digest"` // of its effective entries

	// NewestTime is the latest modification time of any merged version, in nanoseconds since 1970. It is zero before the first merge.
	NewestTime int64 `json:"newest_time,omitempty"`

	// Index is a place in the history of the table. The table's changes up to that place are older than the next edit of the file.
	Index uint64 `json:"index"`

	// HasUnmergedKeys is true if the merge has left out changes that only the database has, such as those of "postmap -d".
	HasUnmergedKeys bool `json:"unmerged_keys,omitempty"`
}

func (m LastMerge) isKnown() bool {
	return m.Digest != ""
}

// versionDigests returns the digests of the versions that the store must keep.
func (o Original) versionDigests() []string {
	return []string{o.Digest, o.TextDigest, o.LastMerge.Digest}
}

// HasDormantEdits reports whether the file, at its last merge or at the migration, had edits that have never reached the table.
func (o Original) HasDormantEdits() bool {
	return o.TextDigest != "" && o.TextDigest != o.Digest
}

// hasPendingEdits reports whether the file has edits that somebody expects to take effect, and that wait for an operator.
func (o Original) hasPendingEdits() bool {
	return o.WasRebuilt || o.IsPartlyMerged
}

func (o *Original) markMissing() {
	o.WasRemoved = true
}

// markInaccessible leaves the file to "postraft adopt", which runs as root, and examines every file whose Stat is zero.
func (o *Original) markInaccessible() {
	o.Stat = fsutil.Stat{}
}

// markOnlyTouched records that the file has a new stat, but the same entries.
func (o *Original) markOnlyTouched(entries *packed.Table, stat fsutil.Stat) {
	o.Stat = stat
	o.TextDigest = entries.Digest().String()
}

// markUnchanged records that the file is as it was at its last merge. It may have been moved back, after it was missing or empty.
func (o *Original) markUnchanged() {
	o.WasRemoved = false
	if o.EmptiedStat != o.Stat {
		o.EmptiedStat = fsutil.Stat{}
	}
}

// markStillEmpty extends the operator's acknowledgement, if there is one, to another empty version. A deployment may write one every day.
func (o *Original) markStillEmpty(stat fsutil.Stat) {
	if o.EmptiedStat != (fsutil.Stat{}) {
		o.EmptiedStat = stat
	}
}

// markNotEmpty ends the acknowledgement, so that the operator is warned if the file is emptied again.
func (o *Original) markNotEmpty() {
	o.EmptiedStat = fsutil.Stat{}
}

// markSaved records that the store has got a new state for the next merge. entries and stat are those that the file has now.
func (o *Original) markSaved(state MergeState, entries *packed.Table, stat fsutil.Stat) {
	o.AdoptedFile = state.Describe(o.AdoptedFile)
	if !o.HasDormantEdits() {
		o.WasRebuilt = false
	}
	if hasDigest(entries, o.TextDigest) {
		o.Stat = stat
		o.WasRemoved = false
	}
}

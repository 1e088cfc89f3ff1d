package api

// The agent merges each new version of a migrated file, such as /etc/postfix/virtual, into its raft table. This file has the request and
// the reply with which "postraft merge" asks what has become of a version, and decides about one that is held.

import (
	"fmt"
	"time"
)

// A MergeAction says what to do with a held version.
type MergeAction string

// The actions.
const (
	NoDecision   MergeAction = ""        // the version stays held
	MergeForce   MergeAction = "force"   // merge it, whatever holds it
	MergeDiscard MergeAction = "discard" // the table is right; only later edits are merged

	// MergeRepair is MergeForce for a run that may be unattended. It overrides neither another owner of the table, nor its policy on
	// problems, nor the rule for a first alias to a command.
	MergeRepair MergeAction = "repair"
)

// A MergeRequest makes the agent finish the merges of some files, and report on them.
type MergeRequest struct {
	// Files has the names of raft tables, or the absolute paths of texts or indexed files. An empty list means all migrated files.
	Files []string `json:"files,omitempty"`

	Action MergeAction `json:"action,omitempty"`

	// IfVersions limits Action to the versions that a person has reviewed. It has a HeldVersion.Digest for each table. Nil is no limit.
	IfVersions map[string]string `json:"if_versions,omitempty"`

	// Supplied has the versions that the caller has read as root, by table.
	Supplied map[string]SuppliedVersion `json:"supplied,omitempty"`

	// IsShown says that a person will see the reply. The status then no longer reports its left-out keys and its problems.
	IsShown bool `json:"shown,omitempty"`
}

// A SuppliedVersion is a version that the agent may not read. The caller has saved its entries in the agent's data directory.
type SuppliedVersion struct {
	Digest  string `json:"digest"`
	Changed int64  `json:"changed"` // the ctime of the file that was read, in nanoseconds since 1970
}

// A FileMerge says what has become of the edits of one migrated file.
type FileMerge struct {
	File  string `json:"file"`
	Table string `json:"table"`

	Last *LastMerge   `json:"last_merge,omitempty"` // nil if no edit has been merged since the migration
	Held *HeldVersion `json:"held,omitempty"`       // nil unless the present version is held

	LeftOut LeftOutKeys `json:"left_out,omitzero"`

	// Unbuilt is set if the text has changes that nobody has run postmap(1) on.
	Unbuilt *UnbuiltText `json:"needs_postmap,omitempty"`

	IsMissing bool `json:"missing,omitempty"`

	// NeedsRoot says that the agent may not read or examine the file, and that the request has not supplied its version.
	NeedsRoot bool `json:"needs_root,omitempty"`

	// Outcome is the action that this request has carried out, if any.
	Outcome MergeAction `json:"outcome,omitempty"`
}

// A LastMerge is what the last merge of a file has done to its table.
type LastMerge struct {
	Time  time.Time `json:"time"`
	Index uint64    `json:"index,omitempty"` // of the change in the Raft log; 0 if the table already had the edit
	KeyChanges

	// ChangedSince lists those of the keys that somebody has changed again, for example with an undo or a restore.
	ChangedSince []string `json:"changed_since,omitempty"`

	// These are what a put would have printed.
	Warnings []string `json:"warnings,omitempty"`
	Problems Problems `json:"problems,omitempty"`
}

// KeyChanges lists the keys that a change adds, changes and deletes. The keys of a pattern table are the patterns of its rules.
type KeyChanges struct {
	// Each list has at most MaxListedKeys keys.
	Added   []string `json:"added,omitempty"`
	Changed []string `json:"changed,omitempty"`
	Deleted []string `json:"deleted,omitempty"`

	AddedCount   int `json:"added_count"`
	ChangedCount int `json:"changed_count"`
	DeletedCount int `json:"deleted_count"`
}

// MaxListedKeys limits each list of keys in a FileMerge, because the agent stores them.
const MaxListedKeys = 1000

// IsEmpty reports whether no key changes.
func (c KeyChanges) IsEmpty() bool {
	return c.AddedCount+c.ChangedCount+c.DeletedCount == 0
}

// Counts summarizes the changes without any key.
func (c KeyChanges) Counts() string {
	return fmt.Sprintf("%d added, %d changed, %d deleted", c.AddedCount, c.ChangedCount, c.DeletedCount)
}

// A HoldReason says why the agent does not merge a version.
type HoldReason string

// The reasons.
const (
	HeldUnreadable   HoldReason = "unreadable"    // the agent cannot read it, or does not support one of its rules
	HeldUnordered    HoldReason = "unordered"     // the order of its rules and those of others is in doubt
	HeldNoBase       HoldReason = "no_base"       // the agent does not know what the file has changed
	HeldOtherWriters HoldReason = "other_writers" // a user other than root can write it
	HeldOtherOwner   HoldReason = "other_owner"   // a source or a watched file fills the table
	HeldRefused      HoldReason = "refused"       // the write has failed for another reason, such as a limit
	HeldLoop         HoldReason = "loop"          // it makes the mail of another relay loop
	HeldLostMost     HoldReason = "lost_most"     // it has lost more than half of its keys
	HeldTextHasKeys  HoldReason = "text_has_keys" // the indexed file has lost keys, and the text does not confirm that
	HeldRevert       HoldReason = "revert"        // it is an earlier version, to which another relay has not returned
)

// A HeldVersion is a version of a file of which nothing has been merged.
type HeldVersion struct {
	Reason HoldReason `json:"reason"`
	Cause  string     `json:"cause"`            // completes the sentence "The edit is held, because ..."
	Remedy string     `json:"remedy,omitempty"` // a clause that says how to remove the cause, as opposed to overriding it
	Digest string     `json:"digest,omitempty"` // of its entries; empty if they are unknown

	// KeyChanges is what a merge would do to the table. It is empty if the entries are unknown.
	KeyChanges
}

// NeedsDecision reports whether a person must act. A revert needs nobody, because it is merged when the last relay has it.
func (h *HeldVersion) NeedsDecision() bool {
	return h != nil && h.Reason != HeldRevert
}

// LeftOutKeys are the edited keys that merges have not written, and that nobody has been shown yet.
type LeftOutKeys struct {
	Keys     []LeftOutKey `json:"keys,omitempty"`     // at most MaxListedKeys
	Unlisted int          `json:"unlisted,omitempty"` // the number of further keys
}

// A LeftOutKey is an edited key that a merge has not written.
type LeftOutKey struct {
	Key    string        `json:"key"`
	Reason LeftOutReason `json:"reason"`

	// Value is what the merge would have written. It is empty for a deletion, and for a file that not every user may read.
	Value     string `json:"value,omitempty"`
	IsDeleted bool   `json:"deleted,omitempty"`

	// Command makes the change. It is empty for the rule of a regexp or pcre table, which no command writes.
	Command string `json:"command,omitempty"`
}

// A LeftOutReason says why a merge has left out a key.
type LeftOutReason string

// The reasons.
const (
	LeftOutLate     LeftOutReason = "late_deployment"
	LeftOutOldText  LeftOutReason = "old_text"
	LeftOutDiscard  LeftOutReason = "discarded_version"
	LeftOutUpgrade  LeftOutReason = "upgrade"
	LeftOutOwnWrite LeftOutReason = "written_by_adopt"
)

// Clause completes the sentence "The key was left out, because ...".
func (r LeftOutReason) Clause() string {
	switch r {
	case LeftOutLate:
		return "the table has had the same edit, and somebody has changed the key since"
	case LeftOutOldText:
		return "the text already differed from the indexed file at the migration, and may be outdated"
	case LeftOutDiscard:
		return "the file has only returned to what it had before a discarded version, and the table has changed since"
	case LeftOutOwnWrite:
		return "postraft adopt was writing the file"
	default:
		return "the previous release had not merged it"
	}
}

// An UnbuiltText is a text whose changes have no effect, because its indexed file lacks them.
type UnbuiltText struct {
	KeyChanges
	Command string `json:"command"` // builds the indexed file
}

// Package opresult has what the operations of package tables report: the results that the API passes on to its clients, and the errors with
// which an operation is refused. They are apart from that package, so that a program can use them without linking Raft.
package opresult

import (
	"time"

	"postraft/fsm"
)

// An ImportResult counts the entries of an import.
type ImportResult struct {
	Table     string `json:"table"`
	Added     int    `json:"added"`
	Changed   int    `json:"changed"`
	Removed   int    `json:"removed"`
	Unchanged int    `json:"unchanged"`
	Version   uint64 `json:"version"`         // of the table after the import
	Was       uint64 `json:"was"`             // version before the import; 0 if there was no table
	Index     uint64 `json:"index,omitempty"` // see tables.Result.ReplyIndex
	DryRun    bool   `json:"dry_run"`
	Refused   string `json:"refused,omitempty"` // only after a dry run: why the import would be refused
	Differs   bool   `json:"modified"`          // the table is not as it was, or after a dry run would not be
	NoUTF8    bool   `json:"no_utf8,omitempty"` // repeats tables.ImportOptions.NoUTF8

	// Uncovered is how many of the removed entries are temporary values of keys whose permanent value applies again.
	Uncovered int `json:"uncovered,omitempty"`

	// Drift lists the changes since the last import that this one deletes or reverts. It is nil if none are known.
	Drift *Drift `json:"drift,omitempty"`
}

// Modified returns the number of entries that were added, changed or removed.
func (r ImportResult) Modified() int {
	return r.Added + r.Changed + r.Removed
}

// Imported returns the number of entries that the import contained.
func (r ImportResult) Imported() int {
	return r.Added + r.Changed + r.Unchanged
}

// Applied describes what a tables.ApplyDirectory has done, or would do.
type Applied struct {
	Index  uint64         `json:"index"`  // of the change, by which it can be undone; 0 if nothing was committed
	Tables []AppliedTable `json:"tables"` // those with a file, in the order of the files
	Drift

	// Kept lists the changes of others that the files lack, and that stay in the tables.
	Kept     []Reversal `json:"kept,omitempty"`
	MoreKept int        `json:"more_kept,omitempty"` // that are not listed

	Hidden     []HiddenChange `json:"hidden,omitempty"`
	MoreHidden int            `json:"more_hidden,omitempty"` // that are not listed
}

// An AppliedTable is the effect of one file.
type AppliedTable struct {
	Table     string `json:"table"`
	Created   bool   `json:"created"`
	Modified  bool   `json:"modified"` // the table is not as it was
	Added     int    `json:"added"`
	Changed   int    `json:"changed"`
	Removed   int    `json:"removed"`
	Unchanged int    `json:"unchanged"`

	// Skipped is true if a watched file owns the table, and the file in the directory has no edit.
	Skipped bool `json:"skipped,omitempty"`
}

// Drift lists the changes of others that an apply or an import reverts.
type Drift struct {
	Reverts     []Reversal `json:"reverts,omitempty"`
	MoreReverts int        `json:"more_reverts,omitempty"` // that are not listed

	// UnknownBase names the tables whose last deployment is unknown, so that each difference from the file is among the reverts.
	UnknownBase []string `json:"unknown_base,omitempty"`
}

// Len returns the number of reverted changes.
func (d Drift) Len() int {
	return len(d.Reverts) + d.MoreReverts
}

// A Reversal is an entry, or a rule of a pattern table, that somebody else has changed, so that it differs from the file.
type Reversal struct {
	Table string  `json:"table"`
	Key   string  `json:"key"`              // empty for a rule
	Now   *string `json:"current"`          // null if there is no entry
	File  *string `json:"file"`             // likewise
	IsNew bool    `json:"is_new,omitempty"` // the change has added the entry

	// These describe that change, as in an fsm.Record. They are zero if the history no longer has it.
	Index uint64    `json:"index,omitempty"`
	Time  time.Time `json:"time,omitzero"`
	Way   string    `json:"way,omitempty"`
	Node  string    `json:"node,omitempty"`
	Token string    `json:"token,omitempty"`
	User  string    `json:"user,omitempty"`
}

// A HiddenChange is a change of a file that lookups do not see yet, because somebody else's temporary value covers it. For example, a
// member who is removed from a list keeps getting its mail while the list has a holiday forward.
type HiddenChange struct {
	Table   string    `json:"table"`
	Key     string    `json:"key"`   // of the temporary value
	Value   string    `json:"value"` // that lookups get instead
	Expires time.Time `json:"expires"`
}

// A RestoredTable describes the effect of a snapshot on one table.
type RestoredTable struct {
	Table   string `json:"table"`
	Added   int    `json:"added"`
	Changed int    `json:"changed"`
	Removed int    `json:"removed"`
	Created bool   `json:"created"` // the table exists only in the snapshot
	Dropped bool   `json:"dropped"` // the table is not in the snapshot

	// Uncovered is how many of the removed entries are temporary values of keys whose permanent value applies again.
	Uncovered int `json:"uncovered,omitempty"`

	// PreviousVersion is the version that the counts are based on. It is 0 for a new table.
	PreviousVersion uint64 `json:"previous_version"`

	// These describe the table before and after the restore. They are zero where it does not exist.
	PreviousType     string            `json:"previous_type,omitempty"`
	PreviousSettings fsm.TableSettings `json:"previous_settings,omitzero"`
	Type             string            `json:"type,omitempty"`
	Settings         fsm.TableSettings `json:"settings,omitzero"`

	// These say which program writes the table, and so decide how the restore can be undone.
	Cache        bool `json:"cache,omitempty"`        // a daemon of Postfix keeps its cache in it
	Fallback     bool `json:"fallback,omitempty"`     // it is a fallback copy, which has no history
	Synchronized bool `json:"synchronized,omitempty"` // it has a source or a watched file; only an agent sets this
}

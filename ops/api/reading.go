package api

import (
	"time"

	"postraft/dict/tablefile"
	"postraft/fsm"
	"postraft/ops/tables"
)

// CSVMediaType is the media type of a table as CSV.
const CSVMediaType = "text/csv"

// A Reading says how the file of an import or a diff was read.
type Reading struct {
	Summary  []string `json:"summary,omitempty"`  // for CSV: the columns that were used or not, and the lines that were skipped
	Warnings []string `json:"warnings,omitempty"` // about doubtful lines
}

// ReadingOf returns the messages about a file.
func ReadingOf(file tablefile.File) Reading {
	reading := Reading{Summary: file.Summary}
	for _, problem := range file.Problems {
		reading.Warnings = append(reading.Warnings, problem.String())
	}
	return reading
}

// An ImportReply is the result of importing a file.
type ImportReply struct {
	tables.ImportResult
	Reading
	Review
}

// An ApplyReply is the result of applying a directory of tables.
type ApplyReply struct {
	Changed bool `json:"changed"` // false if the tables already had all edits of their files
	DryRun  bool `json:"dry_run"`
	tables.Applied

	// WithoutFile lists the other tables that the caller may read. They are left alone.
	WithoutFile []string `json:"without_file"`

	Reading // each line starts with the name of its file
	Review
}

// A DiffReply is the answer to a diff of source text, of CSV, or of an entry stream with annotations.
type DiffReply struct {
	Changes []EntryChange `json:"changes"`
	Reading
}

// An EntryChange is the difference in one key, as JSON. Null means that there is no entry. Text that
// is not UTF-8 is also given in base64.
type EntryChange struct {
	Key       string  `json:"key"`
	Old       *string `json:"old"`
	New       *string `json:"new"`
	KeyBase64 string  `json:"key_base64,omitempty"`
	OldBase64 string  `json:"old_base64,omitempty"`
	NewBase64 string  `json:"new_base64,omitempty"`

	OldNote    string    `json:"old_note,omitempty"`
	NewNote    string    `json:"new_note,omitempty"`
	OldExpires time.Time `json:"old_expires,omitzero"` // only if the value is temporary
	NewExpires time.Time `json:"new_expires,omitzero"`
}

// NewEntryChange copies a change.
func NewEntryChange(change fsm.Change) EntryChange {
	return EntryChange{
		Key:       string(change.Key),
		Old:       stringOrNil(change.Old),
		New:       stringOrNil(change.New),
		KeyBase64: fsm.Base64IfBinary(change.Key),
		OldBase64: fsm.Base64IfBinary(change.Old),
		NewBase64: fsm.Base64IfBinary(change.New),

		OldNote:    change.OldItem().Current().Note,
		NewNote:    change.NewItem().Current().Note,
		OldExpires: change.OldItem().Expires,
		NewExpires: change.NewItem().Expires,
	}
}

func stringOrNil(value []byte) *string {
	if value == nil {
		return nil
	}
	return new(string(value))
}

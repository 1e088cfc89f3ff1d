package api

// This file has the reply to a diff, which compares a file with a table and changes nothing. Keys and values may be any bytes, but JSON
// carries only UTF-8, so each has a second field for base64.

import (
	"time"

	"postraft/fsm"
)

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

// Package entryjson has the form in which the API and the history show an entry. Keys and values are bytes, but a JSON string must
// be UTF-8, so other bytes are sent in base64 too.
package entryjson

import (
	"encoding/base64"
	"time"
	"unicode/utf8"

	"postraft/dict"
)

// An Entry is an entry in JSON. Text that is not UTF-8 is there in base64 too.
type Entry struct {
	Key         string `json:"key"`
	Value       string `json:"value"`
	KeyBase64   string `json:"key_base64,omitempty"`
	ValueBase64 string `json:"value_base64,omitempty"`

	Note      string    `json:"note,omitempty"`
	Expires   time.Time `json:"expires,omitzero"`    // of a temporary value
	Permanent string    `json:"permanent,omitempty"` // the value that returns then; empty if the entry will be deleted
}

// New returns an entry without a note or an expiry.
func New(key, value []byte) Entry {
	return Entry{
		Key:         string(key),
		Value:       string(value),
		KeyBase64:   Base64IfBinary(key),
		ValueBase64: Base64IfBinary(value),
	}
}

// FromItem returns the entry for an item.
func FromItem(key []byte, item dict.Item) Entry {
	entry := New(key, item.Current().Value)
	entry.Note = item.Current().Note
	if item.IsTemporary() {
		entry.Expires = item.Expires
		entry.Permanent = string(item.Permanent.Value)
	}
	return entry
}

// Base64IfBinary returns the base64 of text that is not UTF-8, else an empty string.
func Base64IfBinary(b []byte) string {
	if utf8.Valid(b) {
		return ""
	}
	return base64.StdEncoding.EncodeToString(b)
}

// ToBytes returns the bytes of text that Base64IfBinary has encoded if it is not UTF-8.
func ToBytes(text, inBase64 string) []byte {
	if b, err := base64.StdEncoding.DecodeString(inBase64); err == nil && len(b) > 0 {
		return b
	}
	return []byte(text)
}

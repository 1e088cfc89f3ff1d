package fsm

import (
	"io"
	"iter"

	"postraft/dict"
	"postraft/fsm/internal/diff"
	"postraft/fsm/internal/entryjson"
	"postraft/fsm/internal/wire"
	"postraft/fsm/packed"
)

// This file exports what other packages need from those below internal, which have the full documentation. A method of an aliased
// type is public too. So what only the state machine may do with such a type is a function of its package, or a method of another type.

// ErrUnreadable says that a log entry is damaged, or written by a newer version of the program.
var ErrUnreadable = wire.ErrUnreadable

type (
	// A Change is a difference between two tables at one key.
	Change = diff.Change

	// An ItemChange is the difference between two items of one key.
	ItemChange = diff.ItemChange
)

// NewChange returns the Change between two items. It shares their memory.
func NewChange(key []byte, before, after dict.Item) Change { return diff.NewChange(key, before, after) }

// Diff yields the changes that turn from into to, sorted by key. A nil table counts as empty. The key of a Change is
// valid until the next one is yielded.
func Diff(from, to *packed.Table) iter.Seq[Change] { return diff.Entries(from, to) }

// ByLayer splits each change into that of the permanent value and that of the temporary one, and yields those that are not empty.
func ByLayer(changes iter.Seq[Change]) iter.Seq[Change] { return diff.ByLayer(changes) }

// Additions returns entries as changes that add them.
func Additions(entries iter.Seq2[[]byte, []byte]) iter.Seq[Change] { return diff.Additions(entries) }

// StreamBufferSize is the size of the buffers for a stream of changes, in bytes.
const StreamBufferSize = diff.StreamBufferSize

// WriteChanges writes a stream of changes. The agent's API sends whole tables and the differences between tables in this form.
func WriteChanges(to io.Writer, changes iter.Seq[Change]) error {
	return diff.WriteChanges(to, changes)
}

// ReadChanges calls emit for each change until the end of a stream. The slices are valid only during the call. If
// from is a *bufio.Reader of at least StreamBufferSize, it is left at the end of the stream.
func ReadChanges(from io.Reader, emit func(Change) error) error { return diff.ReadChanges(from, emit) }

// An Entry is an entry in JSON. Text that is not UTF-8 is there in base64 too.
type Entry = entryjson.Entry

// NewEntry returns an entry without a note or an expiry.
func NewEntry(key, value []byte) Entry { return entryjson.New(key, value) }

// NewItemEntry returns the entry for an item.
func NewItemEntry(key []byte, item dict.Item) Entry { return entryjson.FromItem(key, item) }

// Base64IfBinary returns the base64 of text that is not UTF-8, else an empty string.
func Base64IfBinary(b []byte) string { return entryjson.Base64IfBinary(b) }

// ToBytes returns the bytes of text that Base64IfBinary has encoded if it is not UTF-8.
func ToBytes(text, inBase64 string) []byte { return entryjson.ToBytes(text, inBase64) }

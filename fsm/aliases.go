package fsm

import (
	"iter"

	"postraft/dict"
	"postraft/fsm/internal/diff"
	"postraft/fsm/internal/entryjson"
	"postraft/fsm/internal/history"
	"postraft/fsm/internal/snapshot"
	"postraft/fsm/internal/state"
	"postraft/fsm/internal/table"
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

type (
	// A State holds all tables as they were after one log entry. It is immutable, so a reader may keep it for any time.
	State = state.State

	// A Table is one version of a raft table. It is immutable.
	Table = table.Table

	// TableInfo describes a table.
	TableInfo = table.Info

	// TableSettings are the settings of a table, with a JSON for operators.
	TableSettings = table.Settings

	// An ItemEditor makes the next version of a table by changing single items.
	ItemEditor = table.ItemEditor

	// A Base is the content of the file that was last applied to a table.
	Base = table.Base

	// A Deployment is what an apply stores in a Base.
	Deployment = table.Deployment

	// A BaseDelta has those parts of the base before an apply that the history of the table does not show.
	BaseDelta = table.BaseDelta

	// A LimitedRule is a rule of a pattern table at which lookups on this node have exceeded the work limit.
	LimitedRule = table.LimitedRule
)

// DraftTable returns a version of a table that no state holds, such as the result of a change that is not committed yet.
func DraftTable(entries *packed.Table, typ string, settings dict.Settings) *Table {
	return table.New(entries, typ, 0, settings)
}

// NewBase returns the base of a deployment.
func NewBase(d Deployment) (*Base, error) {
	return table.NewBase(d)
}

// SizeOf returns what a table with this type and these entries adds to State.Size, unless it is a cache.
func SizeOf(typ string, entries *packed.Table) int64 { return table.SizeOf(typ, entries) }

// DiffItems is Diff for whole tables, so it also yields the changes of notes, expiries and hidden values. A table may be nil.
func DiffItems(from, to *Table) iter.Seq[Change] { return table.DiffItems(from, to) }

// DiffForCounting is a faster DiffItems whose changes may lack the notes. Neither table may be nil.
func DiffForCounting(from, to *Table) iter.Seq[Change] { return table.DiffForCounting(from, to) }

// An EncodedChange is the change of one key as a command has it.
type EncodedChange = table.EncodedChange

// DiffForSending is a faster DiffItems for hash tables with many notes. ok is false for other tables. Neither table may be nil.
func DiffForSending(from, to *Table) (changes iter.Seq[EncodedChange], ok bool) {
	return table.DiffForSending(from, to)
}

// DiffMetadata yields the changes of those keys whose note, temporary value or rank differs, sorted by key. A table may be nil.
func DiffMetadata(from, to *Table) iter.Seq[Change] { return table.DiffMetadata(from, to) }

// ErrBadSnapshot says that a snapshot is damaged or incomplete, or written by a newer version of the program.
var ErrBadSnapshot = snapshot.ErrInvalid

// ErrNewerSnapshot accompanies ErrBadSnapshot if the snapshot has an unknown version or field. Any other ErrBadSnapshot means damage.
var ErrNewerSnapshot = snapshot.ErrNewer

// ErrCorruptMemory says that a snapshot was not written, because the entries in memory do not match their digest.
var ErrCorruptMemory = snapshot.ErrCorruptMemory

// A SnapshotHeader says who wrote a snapshot, and when.
type SnapshotHeader = snapshot.Header

type (
	// A History holds the recent changes of each table. Its methods may be called from any goroutine.
	History = history.History

	// A Record is one change of a raft table: of one entry, or of the table as a whole. It must not be modified.
	Record = history.Record

	// A TableRecord is a Record in a list of the changes of several tables.
	TableRecord = history.TableRecord

	// A KeyHistory is what a History knows about one key of a table.
	KeyHistory = history.KeyHistory

	// A HistoryLoss says that this node has discarded history other than by ordinary eviction.
	HistoryLoss = history.Loss

	// An Origin says where a change was made, for the history. It has no influence on the tables.
	Origin = history.Origin

	// A Way says who or what made a change.
	Way = history.Way
)

// The ways.
const (
	WayUnknown    = history.WayUnknown
	WayProxywrite = history.WayProxywrite
	WayCommand    = history.WayCommand
	WayImport     = history.WayImport
	WayRestore    = history.WayRestore
	WayWatchFile  = history.WayWatchFile
	WayExpiry     = history.WayExpiry
	WayRename     = history.WayRename
	WayServer     = history.WayServer
	WayApply      = history.WayApply
	WayUndo       = history.WayUndo
	WayMerge      = history.WayMerge
	WayLimit      = history.WayLimit
	WaySnapshot   = history.WaySnapshot
)

// Undo returns a table as it was before the changes in records. now is the table after them.
func Undo(records []Record, now *Table) *Table { return history.Undo(records, now) }

// EditAuthor returns the Origin.User for the edit of a file, such as "edit of /etc/postfix/virtual".
func EditAuthor(path string) string {
	return history.EditAuthor(path)
}

package opresult

import (
	"errors"
	"fmt"

	"postraft/cluster/clustererr"
	"postraft/dict"
	"postraft/fsm"
)

// ErrContended means that an operation has given up, because others kept changing what it had read. Nothing was changed.
var ErrContended = fmt.Errorf("conflict with other writers: %w", dict.ErrRetry)

// Errors of reads and of conditional changes.
var (
	// ErrChanged means that an entry or a table is not in the state that the caller expects.
	ErrChanged = errors.New("it has been modified")

	// ErrForgotten means that the history of this node does not reach back far enough.
	ErrForgotten = errors.New("no longer in this node's history")

	// ErrNoChange means that the history does not contain the requested change of a key.
	ErrNoChange = errors.New("the history has no such change of this key")

	// ErrOtherDomain means that a request reaches beyond tables.Node.Domains. Errors that wrap it are
	// logged, so they never name a key.
	ErrOtherDomain = errors.New("the token is restricted to keys of")
)

// Reasons for which a change is refused. They occur as Refusal.Reason.
var (
	// ErrNothing means that an import would create a table from an empty text.
	ErrNothing = errors.New("the text has no entries or comments")

	// ErrEmptyEntries means that an import would add entries with an empty key or value.
	ErrEmptyEntries = fmt.Errorf("empty keys or values: %w", dict.ErrBadSource)

	// ErrRemovalLimit means that an import would delete more entries than max-removal allows.
	ErrRemovalLimit = fmt.Errorf("removal limit exceeded: %w", fsm.ErrTooMuch)

	// ErrMaxEntries means that an import would grow a table beyond its max-entries.
	ErrMaxEntries = fmt.Errorf("entry limit exceeded: %w", clustererr.ErrRefused)

	// ErrEmptyAlias means that a replacement would leave an alias without recipients.
	ErrEmptyAlias = fmt.Errorf("alias without recipients: %w", fsm.ErrTooMuch)

	// ErrUpgradeNeeded means that some nodes are too old to apply the change.
	ErrUpgradeNeeded = fmt.Errorf("upgrade needed: %w", clustererr.ErrRefused)

	// ErrUndoCreate means that the change to undo created a table.
	ErrUndoCreate = fmt.Errorf("cannot undo the creation of a table: %w", clustererr.ErrRefused)

	// ErrUndoRename means that the change to undo renamed a table.
	ErrUndoRename = fmt.Errorf("cannot undo a rename: %w", clustererr.ErrRefused)

	// ErrUndoRestore means that the change to undo restored several tables at once, and that they
	// cannot be reverted atomically.
	ErrUndoRestore = fmt.Errorf("cannot undo a restore of several tables: %w", clustererr.ErrRefused)

	// ErrNewestEvicted means that the newest change of a key may have been evicted from the
	// history. Refusal.Index is the newest change that is left.
	ErrNewestEvicted = fmt.Errorf("the newest change is %w", ErrForgotten)

	// ErrResultEvicted means that a change of a whole table cannot be told apart from later
	// changes. Refusal.Index is the version of the table before it, which can still be restored.
	ErrResultEvicted = fmt.Errorf("the result of the change is %w", ErrForgotten)
)

// A Refusal explains why a change was not made. Its text states only the facts. Front ends use
// Reason and the other fields to tell their users what to do next.
type Refusal struct {
	Reason error // one of the reasons above
	Text   string

	Table string // the table concerned, if there is exactly one
	Type  string // the type of that table; set for ErrNothing, and usually for ErrRemovalLimit
	Index uint64 // the change that cannot be undone, unless the reason says otherwise

	// Percent is the smallest max-removal that would allow the import, or 0 if that is unknown. It
	// is set for ErrRemovalLimit.
	Percent int

	Removed int  // for ErrRemovalLimit: the entries or rules that the import would delete; 0 if that is unknown
	IsEmpty bool // for ErrRemovalLimit: the import has no entries at all
}

// Error implements error.
func (r *Refusal) Error() string {
	return r.Text
}

// Unwrap returns the reason.
func (r *Refusal) Unwrap() error {
	return r.Reason
}

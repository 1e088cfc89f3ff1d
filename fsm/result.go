package fsm

import (
	"errors"
	"fmt"

	"postraft/dict"
)

// Reasons why a command was not applied. Package dict has more of them.
var (
	// ErrExists says that the table already exists, or exists with another type.
	ErrExists = errors.New("table exists")

	// ErrConflict says that the table has changed since the sender of the command read it.
	ErrConflict = errors.New("table was modified concurrently")

	// ErrVersionMismatch is the ErrConflict of an IfUnchanged.
	ErrVersionMismatch = fmt.Errorf("version mismatch: %w", ErrConflict)

	// ErrTooMuch says that an import would remove more entries than the table's max-removal allows.
	ErrTooMuch = errors.New("too many entries would be removed")
)

// Status is the result of a command as a whole.
type Status uint8

const (
	Applied  Status = iota
	Stale           // not applied: a later command of the session already was
	NoTable         // the table does not exist
	Exists          // the table already exists, or exists with another type
	Conflict        // the table has another version than the command expects
	NoStage         // the stage does not exist, or the chunk is not the next one
	Refused         // the command is not valid; Text says why
	TooMuch         // the import would remove more than max-removal allows

	// VersionMismatch means that a table listed in an IfUnchanged has another version.
	VersionMismatch
)

// A Result is the result of a command. It is also part of snapshots, as JSON with these field names.
type Result struct {
	Status Status
	Ops    []OpStatus `json:",omitempty"` // of a Write: one for each Op
	Text   string     `json:",omitempty"` // details of the Status
	Index  uint64     // of the log entry with the command

	// PreviousVersion is the version that the first table of a StageCommit had before, 0 if it did not exist.
	PreviousVersion uint64 `json:",omitzero"`
}

func noTable(name string) Result { return Result{Status: NoTable, Text: name} }

func alreadyExists(name string, t *Table) Result {
	return Result{Status: Exists, Text: fmt.Sprintf("%s, of type %s", name, t.Type)}
}

func refused(err error) Result { return Result{Status: Refused, Text: err.Error()} }

// Err returns why the command was not applied, nil if it was.
func (r Result) Err() error {
	switch r.Status {
	case Applied:
		return nil
	case Stale:
		return dict.ErrUnknownOutcome
	case NoTable:
		return fmt.Errorf("%w: %s", dict.ErrNoTable, r.Text)
	case Exists:
		return fmt.Errorf("%w: %s", ErrExists, r.Text)
	case Conflict:
		if r.Text != "" {
			return fmt.Errorf("%s: %w", r.Text, ErrConflict)
		}
		return ErrConflict
	case VersionMismatch:
		return fmt.Errorf("table %s: %w", r.Text, ErrVersionMismatch)
	case NoStage:
		return fmt.Errorf("%w: the cluster has aborted the import", dict.ErrRetry)
	case TooMuch:
		return fmt.Errorf("%w: %s", ErrTooMuch, r.Text)
	default:
		return fmt.Errorf("%w: %s", dict.ErrBadSource, r.Text)
	}
}

// OpStatus returns the status of the only Op of a command. It returns an error that names the table if the table does not
// exist, or does not allow the change.
func (r Result) OpStatus(table string) (OpStatus, error) {
	if len(r.Ops) != 1 {
		return 0, r.Err()
	}
	switch r.Ops[0] {
	case OpNoTable:
		return 0, fmt.Errorf("table %s: %w", table, dict.ErrNoTable)
	case OpRefused:
		return 0, fmt.Errorf("table %s: %w", table, dict.ErrReadOnly)
	}
	return r.Ops[0], nil
}

package conn

// The database belongs to somebody else, and Postfix depends on it. A transaction of the reader holds a lock on each table that it has
// read. An ALTER TABLE waits for that lock, and every lookup of Postfix then waits behind the ALTER TABLE. The reader may lose its network
// at any moment, so a Session does not count on cleaning up later: it makes the server enforce the limits that are defined here.

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"sync/atomic"
	"time"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/ops/source/internal/copyfill"
	"postraft/ops/source/internal/queryshape"
	"postraft/ops/source/internal/tablecf"
)

const (
	// ConnectTimeout is the time that a host has to accept a login.
	ConnectTimeout = 10 * time.Second

	// PingTimeout is the time that a host has to answer a request that needs no work.
	PingTimeout = 3 * time.Second

	// SilenceLimit is how long a server waits for the reader during a transaction, before it ends the session.
	SilenceLimit = 15 * time.Second

	// MaxRowSize limits one row or attribute, in bytes. A client library holds it in memory whole, before any budget can count it.
	MaxRowSize = 8 << 20
)

var (
	// ErrKeyFails means that the server works, but that Postfix gets an error for one key.
	ErrKeyFails = errors.New("the lookup of a key fails")

	// ErrNoPrivilege means that the server has denied a query because the account lacks a privilege. A missing table is no such error.
	ErrNoPrivilege = errors.New("the account lacks a privilege")

	// ErrTableReplaced means that a transaction has seen a table that was truncated or replaced after its snapshot was taken.
	ErrTableReplaced = errors.New("a table was truncated or replaced while it was being read")

	// ErrRowTooLarge means that the server has begun to send a row that exceeds MaxRowSize. The session is closed.
	ErrRowTooLarge = fmt.Errorf("%w: the server returns a row of more than %d MiB", dict.ErrBadSource, MaxRowSize>>20)
)

// A Session is a login on one host. Only one goroutine uses it at a time.
//
// Each method returns when its context ends. The session is unusable afterwards, which Ping reveals.
type Session interface {
	// Address names the server, without a password.
	Address() string

	// Ping returns nil if the session can run another statement.
	Ping(ctx context.Context) error

	// AccountLimits returns the limits of the account, as far as the server tells them. It is called outside a transaction.
	AccountLimits(ctx context.Context) AccountLimits

	// Begin starts a transaction. The server must end it after SilenceLimit without a request.
	Begin(ctx context.Context, options Transaction) error

	// Table returns the reader of one table. It may be used in any later transaction of the session.
	Table(work Work) TableReader

	// Verify returns ErrTableReplaced if the snapshot has shown a table in a state that nobody has committed.
	Verify(ctx context.Context) error

	// End rolls the transaction back. It closes the session if that fails, or if a query may have left a variable or a lock in it.
	End(ctx context.Context)

	// Close ends the session, and with it any statement that is still running on the server. It may be called repeatedly.
	Close()
}

// A Transaction has the options of Session.Begin.
type Transaction struct {
	Access Access

	// StatementLimit is the time after which the server must abort a statement. Zero means no limit.
	StatementLimit time.Duration
}

// An Access says what the queries of a transaction may do.
type Access int

const (
	// ReadOnly makes the server refuse every change. All queries see one snapshot of the database.
	ReadOnly Access = iota

	// Unrestricted is only for a dump that the operator has written for postraft, which may need a temporary table, for example.
	Unrestricted
)

// A Work has the state of one reading of one table.
type Work struct {
	File   *tablecf.File
	Notes  *tablecf.Notes
	Memory *budget.Reservation // limits what the driver keeps in memory; may be nil

	// Received must grow with each row and each reply. A host for which it stands still counts as hung.
	Received *atomic.Int64
}

// A TableReader runs the queries of one table. It must be called within a transaction. Its errors may contain a password. They are a
// dberr.ErrWrites if the server has refused a change.
type TableReader interface {
	// Dump passes all entries to a sink, with the values of each key in the order in which Postfix gets them. The error may be a
	// *RepeatError.
	Dump(ctx context.Context, sink Sink) error

	// Sample passes the values of all columns that the lookup compares with the key to add, regardless of any other condition.
	Sample(ctx context.Context, add func(value string)) error

	// AccentBlindCollations returns the collations of those columns that ignore accents, as far as the server tells them.
	AccentBlindCollations(ctx context.Context) []string

	// Plan finds out which tables and columns of the server a lookup with the given shape uses.
	Plan(ctx context.Context, shape queryshape.Shape) (queryshape.Plan, error)

	// ReadRows passes each row of one of the plan's tables to add. whyHidden says why rows may be missing, and is usually empty.
	ReadRows(ctx context.Context, table ServerTable, add func(cells iter.Seq2[int, []byte]) error) (whyHidden string, err error)

	// HasPatterns reports whether the rows have a pattern, such as '%@example.com', against which the lookup matches keys.
	HasPatterns(ctx context.Context, query copyfill.Query, tables map[string]*copyfill.Rows) (bool, error)

	// NamedTables returns the tables that the lookup reads, each with those of its columns whose names occur in the lookup's text. It
	// does not rely on the analysis of that text.
	NamedTables(ctx context.Context) ([]NamedTable, error)

	// FirstRows returns the values in the first rows of such a table. A long value may be cut short, and a NULL may be left out.
	FirstRows(ctx context.Context, table NamedTable, limit int) ([][]string, error)

	// Values runs the lookup for a key, and returns its values before result_format. The error may be ErrKeyFails.
	Values(ctx context.Context, shape queryshape.Shape, key string) ([]string, error)
}

// A ServerTable selects the rows that TableReader.ReadRows lists.
type ServerTable struct {
	Shape   queryshape.Shape // of the lookup whose plan has the table
	Name    string           // as in that plan
	Columns []string         // a cell has the index of its column in this list
}

// A NamedTable is a result of TableReader.NamedTables. The caller may remove columns before it reads the table.
type NamedTable struct {
	Name    string
	Columns []string
}

// A Sink takes the result of a dump. The slices are valid only during a call.
type Sink interface {
	// Wants reports whether Postfix may look a key up at all. Add ignores the other keys.
	Wants(key []byte) bool

	// Add appends a value to those of a key.
	Add(key, value []byte) error

	// NoteSpelling reports how the server spells a key. Only a driver that folds its keys before Add must call it.
	NoteSpelling(key []byte)

	// Replace discards the values that have been added for a folded key, and gives it others.
	Replace(key string, values [][]byte) error
}

// A RepeatError asks the caller of Dump to discard what the sink has taken, and to dump the table again with other settings.
type RepeatError struct {
	File  *tablecf.File
	Cause error
}

func (e *RepeatError) Error() string { return e.Cause.Error() }

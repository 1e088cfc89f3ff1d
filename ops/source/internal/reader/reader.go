// Package reader reads the tables that postraft takes from one SQL or LDAP database. A database is a list of hosts with one login, and a
// table is one of two things:
//
//   - A source has all entries of a Postfix table, which one query returns.
//   - A fallback copy has the server's answers to Postfix's own query, for the time when the server is down.
//
// The tables are read together, in a round. Postfix combines several of them to route one message, so they must show the same moment.
// Otherwise it might accept a new mailbox by one table, and miss its alias in another. A round takes these steps:
//
//  1. It connects to one host after the other, until one works (round.go).
//  2. In one snapshot, it reads the sources, and the rows on which the copies depend (snapshot.go, serverrows.go).
//  3. If those rows have changed, it looks up the affected keys of each copy (copies.go). It does that in short transactions, so that an
//     ALTER TABLE does not have to wait, and Postfix behind it (transaction.go).
//
// The server enforces the reader's limits, so they hold even if the reader loses its network. It ends a wait for a locked table within 3
// seconds, a silent transaction after 15, and a query after 10, or else at the deadline of a slow table's sync.
//
// The caller decides when a round runs, guards its outcomes, and commits them.
//
// The other terms are:
//
//	attempt   the part of a round on one host
//	task      the work of a round on one table
//	snapshot  the transaction in which an attempt sees all tables at one moment
//	plan      the server's tables and columns that the query of a copy uses, such as alias.address and alias.goto
//
// Package copyfill defines the terms for filling a copy, such as probe, doubt and challenge.
package reader

import (
	"context"
	"sync/atomic"
	"time"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/copyfill"
	"postraft/ops/source/internal/tablecf"
)

// A Reader remembers what the rounds of one database have seen, so that the next one can skip what is unchanged. The zero value is ready to
// use, and it is safe for concurrent use. The caller should run one round at a time, because another would read everything.
type Reader struct {
	// A round takes the history, and returns it at its end. So a round that hangs in the kernel holds no lock.
	history atomic.Pointer[history]
}

// A Request is the input of Reader.Read.
type Request struct {
	Tables []Table // they must have the same login
	Pool   *conn.Pool
	Find   tablecf.Finder
	Effort Effort

	// UnreadSources has the present entries of the database's other sources, by name. Their addresses are worth looking up for a copy.
	UnreadSources map[string]dict.Content

	// StatementLimit is how long one query may take, before it fails with dberr.ErrTooSlow. Zero leaves it to the context's deadline.
	StatementLimit time.Duration

	// Interval is the time between two rounds that the caller would like. It only affects Result.Advice.
	Interval time.Duration

	// Readers is the number of nodes that run such rounds, if there are several. Each then does its periodic work that much less often.
	Readers int
}

// stretch returns the period of some work for one of several readers, given the period for a single one.
func stretch(period time.Duration, readers int) time.Duration {
	return period * time.Duration(max(readers, 1))
}

// A Table is a source or a fallback copy to read.
type Table struct {
	conn.Table
	Name   string              // identifies it from one round to the next
	Notes  *tablecf.Notes      // takes the notices and the remarks
	Memory *budget.Reservation // may be nil

	// These are for a source.
	Rows   *atomic.Int64 // counts the rows that have been read
	Access conn.Access   // what a query that may have effects is allowed to do

	// ReplacesLookup says that a source answers in place of Postfix's query for one key, so it must omit the rows which that never finds.
	ReplacesLookup bool

	// MayFoldOnlyASCII says that Postfix may have smtputf8_enable = no, and so send letters such as ß and Ä to the server unchanged.
	MayFoldOnlyASCII bool

	// These are for a fallback copy.
	Query    *copyfill.Query // from NewQuery; nil for a source
	Stored   copyfill.Stored // nil if there is no copy yet
	IsEdited bool            // Stored is not the result of the last update
	Reported []string        // the keys for which a relay has got another answer from the server than from the copy
}

// An Effort says how much a round does beyond what is due.
type Effort int

// The efforts.
const (
	WhatIsDue Effort = iota
	AllTables        // it reads the large tables too
	OnRequest        // it also repeats a refused login, renews the answers that depend on more than rows, and has a larger budget
)

// A Result is the output of Reader.Read.
type Result struct {
	Outcomes []Outcome // one for each table of the request

	// Err says that the database itself has failed. The outcomes of the tables that it has kept from being read repeat it.
	Err error

	Busy        time.Duration // how long the round has waited for the server
	MinInterval time.Duration // how long after its start the account's limits allow the next round
	Advice      string        // why the account's limits are too low; usually empty
}

// An Outcome is what a round has found out about one table. Its error has no password.
type Outcome struct {
	Err  error
	Host string // the server that has answered

	Reading *Reading         // of a source
	Update  *copyfill.Result // of a fallback copy; nil if that is up to date

	OldestAnswer time.Time // when the oldest answer of a fallback copy was given, at the earliest
}

// A Reading is the content of a source.
type Reading struct {
	dict.Content

	// Host is the SQL or LDAP server that has answered. It is empty for a command.
	Host string

	// Notices describe where the table differs from what Postfix would do with the same file. They call for a correction, and
	// contain no keys, so they can be logged.
	Notices []string

	// Deviations are those of the Notices that concern the answers, and not only the connection.
	Deviations []string

	// Remarks help a person to interpret a comparison with Postfix. They may name entries, so they must not be logged.
	Remarks []string
}

// Read runs one round. A table that fails does not keep the others from being read.
func (r *Reader) Read(ctx context.Context, request Request) Result {
	if request.Effort == OnRequest {
		request.Pool.ForgetRefusals()
	}
	seen := r.history.Swap(nil)
	if seen == nil {
		seen = newHistory()
	}

	current := newRound(ctx, request, seen)
	err := current.run(ctx)
	if ctx.Err() != nil {
		// The caller gets no outcome, so the next round must not assume that it has.
		return current.result(context.Cause(ctx), current.tasks)
	}
	r.history.Store(seen)
	return current.result(err, current.unfinishedTasks())
}

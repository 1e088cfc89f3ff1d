package source

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"postraft/dict/internal/database/copyfill"
)

// A database is a list of hosts with one login. A Reader reads all its sources and fallback copies over one connection, in rounds:
//
//  1. It starts a snapshot, where the server has snapshots, and reads the sources and the small tables (round.go).
//  2. If those are as before, no copy has work to do, and the large tables are not due, the round ends. That is the usual case.
//  3. Otherwise it reads the remaining tables, and updates each copy whose rows have changed (fallbackround.go).
//
// So whatever a round changes shows one moment of the database. The caller guards the outcomes, and commits them together.

// A Reader reads the tables of one database. The zero value is ready to use, and it is safe for concurrent use. The caller should run one
// round at a time, because another one would need a second connection, and read everything.
type Reader struct {
	// Pool keeps the connection between two rounds while it runs. It also remembers a refused login.
	Pool Pool

	// A round takes the state, and returns it at its end. So one that hangs in the kernel holds no lock.
	state atomic.Pointer[readerState]
}

// A readerState is what a Reader remembers from one round to the next. It only saves work.
type readerState struct {
	sources      map[string]uint64           // the checksum of each source, by RoundTable.Name
	fallbacks    map[string]*fallbackState   // by RoundTable.Name
	serverTables map[string]serverTableState // by the name on the server
	largeDueAt   time.Time                   // when the large tables must be read although nothing else has changed
}

// A serverTableState is what a Reader remembers of a table on the server.
type serverTableState struct {
	rows     int
	checksum uint64
}

// A StoredFallback gives access to the entries of a fallback copy.
type StoredFallback = copyfill.Stored

// A FallbackUpdate has the edits that bring a fallback copy up to date.
type FallbackUpdate = copyfill.Result

// A RoundTable is a source or a fallback copy to read.
type RoundTable struct {
	Name   string // identifies it from one round to the next
	Source Source // IsServer or IsFallback; its Pool is ignored

	// Type and Rows are as for Source.Read. Rows must not be nil.
	Type string
	Rows *atomic.Int64

	// The remaining fields are for a fallback copy.
	Stored   StoredFallback // nil if there is none yet
	IsEdited bool           // Stored is not the result of the last update
	Reported []string       // keys for which a relay has got another answer from the server than from the fallback copy
}

// A Round is the input of Reader.Read.
type Round struct {
	Tables []RoundTable // whose sources have the same Login
	Find   Finder
	Effort Effort

	// Interval is the time between two rounds that the caller would like. It only affects RoundResult.Advice.
	Interval time.Duration
}

// An Effort says how much a round does beyond what is due.
type Effort int

// The efforts.
const (
	WhatIsDue Effort = iota
	AllTables        // it reads the large tables too
	OnRequest        // it also repeats a refused login, renews the answers that depend on more than rows, and has a larger budget
)

// A RoundResult is the result of Reader.Read.
type RoundResult struct {
	Outcomes []Outcome // one for each of Round.Tables

	// Err says that the database itself has failed. The outcomes of the tables that it has kept from being read repeat it.
	Err error

	Busy        time.Duration // how long the round has waited for the server
	MinInterval time.Duration // how long after its start the account's limits allow the next round
	Advice      string        // why the account's limits are too low; usually empty
}

// An Outcome is what a round has found out about one table.
type Outcome struct {
	Err  error
	Host string // see Reading

	Reading *Reading        // of a source
	Update  *FallbackUpdate // of a fallback copy; nil if that is up to date

	OldestAnswer time.Time // when the oldest answer of a fallback copy was given, at the earliest
}

// Read runs one round. A table that fails does not keep the others from being read.
func (r *Reader) Read(ctx context.Context, request Round) RoundResult {
	state := r.state.Swap(nil)
	if state == nil {
		state = &readerState{
			sources:      map[string]uint64{},
			fallbacks:    map[string]*fallbackState{},
			serverTables: map[string]serverTableState{},
		}
	}
	if request.Effort == OnRequest {
		r.Pool.forgetRefusals()
	}

	current := newRound(request, &r.Pool, state)
	result := RoundResult{Err: current.run(ctx)}
	if ctx.Err() != nil {
		result.Err = context.Cause(ctx)
	} else {
		r.state.Store(state)
	}
	fallbacks := 0
	for _, t := range current.tables {
		wasReached := t.hasSucceeded || t.hasFailed()
		if !wasReached || ctx.Err() != nil {
			t.outcome = Outcome{Err: result.Err}
		}
		result.Outcomes = append(result.Outcomes, t.outcome)
		if t.Source.IsFallback() {
			fallbacks++
		}
	}

	result.Busy = current.busy
	result.MinInterval = current.limits.timeFor(current.statements)
	if current.dialer != nil && request.Interval > 0 {
		result.Advice = current.limits.advice(current.dialer.kind, fallbacks, current.idleStatements(), request.Interval)
	}
	return result
}

// Login returns a text that is equal for the sources and copies of one database: those with the same hosts, account and password. It must
// not leave the process. It is empty for other sources, and if the settings cannot be read.
func (s Source) Login() string {
	f := s.serverFile()
	if f == nil {
		return ""
	}
	return f.login.key()
}

// Test runs the query of a source or a fallback copy once, to find out whether its settings work. It logs in, unless s.Pool has a
// connection.
func (s Source) Test(ctx context.Context) error {
	if !s.IsFallback() {
		noTables := func(context.Context, string, []string) ([]string, error) { return nil, nil }
		_, err := s.Read(ctx, "hash", new(atomic.Int64), noTables)
		return err
	}

	f, query, err := s.openFallback()
	if err != nil {
		return fmt.Errorf("%w: %w", ErrConfig, err)
	}
	if s.Pool != nil {
		f.pool = s.Pool
	}
	err = f.withSnapshot(ctx, func(ctx context.Context, conn *connection, _ accountLimits) error {
		_, err := f.serverTable(ctx, conn, query.Shape, &fallbackState{}).values(query.KeyForServerTest())
		if errors.Is(err, errKeyFails) {
			return nil
		}
		return err
	})
	if err != nil {
		return f.hideSecrets(err)
	}
	return nil
}

func sortedKeys[V any](byName map[string]V) []string {
	return slices.Sorted(maps.Keys(byName))
}

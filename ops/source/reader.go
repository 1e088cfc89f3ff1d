package source

// A database is a list of hosts with one login. A Reader reads its sources and fallback copies together, in a round, so that they show one
// moment of the database. This file opens their settings, and leaves the rest to package reader.

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"postraft/dict"
	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/copyfill"
	"postraft/ops/source/internal/reader"
)

// A Pool keeps the connection to one SQL or LDAP database between its readings. It also remembers which hosts are down, and a login that was
// refused.
type Pool = conn.Pool

// hosts returns the source's pool, or else one that keeps no connection.
func (s Source) hosts() *conn.Pool {
	if s.Pool == nil {
		return new(conn.Pool)
	}
	return s.Pool
}

// A Reader reads the tables of one database. The zero value is ready to use, and it is safe for concurrent use. The caller should run one
// round at a time, because another one would need a second connection, and read everything.
type Reader struct {
	// Pool keeps the connection between two rounds while it runs. It also remembers a refused login.
	Pool Pool

	rounds      reader.Reader
	comparisons reader.Reader // A round skips what the previous one has seen, so one that is not stored needs a memory of its own.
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

	// PostfixVersion returns the mail_version of this host, which decides the character set of the lookups. It may be nil, or return "".
	PostfixVersion func() string

	// Interval is the time between two rounds that the caller would like. It only affects RoundResult.Advice.
	Interval time.Duration

	// StatementLimit is how long one query may take, before its table fails with ErrTooSlow. Zero leaves it to the context's deadline.
	StatementLimit time.Duration

	// UnreadSources has the present entries of the database's other sources, by name. Their addresses are worth looking up for a copy.
	UnreadSources map[string]dict.Content

	// ComparingNodes is 0 for a sync. For a comparison, which stores nothing, it is the number of nodes that share the load.
	ComparingNodes int
}

// An Effort says how much a round does beyond what is due.
type Effort = reader.Effort

// The efforts.
const (
	WhatIsDue = reader.WhatIsDue
	AllTables = reader.AllTables // it reads the large tables too
	OnRequest = reader.OnRequest // it also repeats a refused login, renews the answers that depend on more than rows, and has a larger budget
)

// A RoundResult is the result of Reader.Read. It has an Outcome for each of Round.Tables.
type RoundResult = reader.Result

// An Outcome is what a round has found out about one table: an error, the Reading of a source, or the FallbackUpdate of a copy.
type Outcome = reader.Outcome

// Read runs one round. A table that fails does not keep the others from being read.
func (r *Reader) Read(ctx context.Context, round Round) RoundResult {
	request := reader.Request{
		Pool:           &r.Pool,
		Find:           round.Find,
		Effort:         round.Effort,
		UnreadSources:  round.UnreadSources,
		StatementLimit: round.StatementLimit,
		Interval:       round.Interval,
		Readers:        round.ComparingNodes,
	}
	outcomes := make([]Outcome, len(round.Tables))
	var opened []int // for each table of the request, its index in the round
	for i, requested := range round.Tables {
		table, err := requested.open()
		if err == nil && len(opened) > 0 && table.Login() != request.Tables[0].Login() {
			err = errors.New("its login has just changed") // The caller has grouped the tables by their previous logins.
		}
		if err != nil {
			outcomes[i].Err = err
			continue
		}
		table.File = table.File.ForPostfix(round.PostfixVersion)
		request.Tables = append(request.Tables, table)
		opened = append(opened, i)
	}

	rounds := &r.rounds
	if round.ComparingNodes > 0 {
		rounds = &r.comparisons
	}
	result := rounds.Read(ctx, request)
	for i, outcome := range result.Outcomes {
		outcomes[opened[i]] = outcome
	}
	result.Outcomes = outcomes
	return result
}

// open reads the settings of the table. Errors are an ErrConfig.
func (t RoundTable) open() (reader.Table, error) {
	opened := reader.Table{
		Name:     t.Name,
		Memory:   t.Source.Memory,
		Rows:     t.Rows,
		Stored:   t.Stored,
		IsEdited: t.IsEdited,
		Reported: t.Reported,
	}
	if t.Source.IsFallback() {
		table, query, err := t.Source.openFallback()
		if err != nil {
			return reader.Table{}, configError(err)
		}

		// Besides the file, this relay's use of the table can show that its values are passwords. Another relay may use it differently, so
		// this is kept out of query.Definition, which must be equal on all relays that share the copy.
		if t.Source.HasSecretValues {
			query.HasSecretValues = true
		}
		opened.Table = table
		opened.Notes = table.NewNotes()
		opened.Query = query
		return opened, nil
	}

	table, dump, err := t.Source.openSource()
	if err != nil {
		return reader.Table{}, configError(err)
	}
	if dict.IsPattern(t.Type) {
		return reader.Table{}, fmt.Errorf("%w: the source of a %s table must be a command", ErrConfig, t.Type)
	}
	opened.Table = table
	opened.Notes = table.NewNotes()
	opened.Access = t.Source.access(table, dump)
	if t.Source.isFromMigration() {
		opened.ReplacesLookup = true
		opened.MayFoldOnlyASCII = !t.Source.FoldsUTF8
		table.NoticeDeviations(opened.Notes)
	}
	return opened, nil
}

package reader

// A fallback copy infers "not found" for the keys that it has not asked. Package copyfill challenges that with keys from a sample of the
// database, which must not depend on what has been understood of the query. This file takes that sample: the first rows of each table that
// the account can read. The copies of a database share the rows.
//
// A copy stores the answers to one of Postfix's queries, for the time when the database is down. A round is one reading of a database, an
// attempt is the part of a round that runs on one host, and a task is its work on one table of ours. a.tasks has all tasks of the round,
// and a.copies the attempt's tasks for copies. The history is what the reader remembers between rounds. Of a task, t.Query is the query as
// it was requested, and t.query the same with its plan, which lists the columns to read.
//
// The database belongs to somebody else, and most of its tables have nothing to do with mail. So the sample is small and rare, it has no
// secrets, and a table that cannot be read is left out.

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"postraft/dict/internal/database/conn"
	"postraft/dict/internal/database/copyfill"
	"postraft/dict/internal/database/queryshape"
)

const (
	// sampleInterval is the least time between two samples of a copy. Each is followed by a challenge.
	sampleInterval = 15 * time.Minute

	maxSampleRows   = 50
	maxSampleTables = 100

	// maxSampleTime is the time after which a copy does without the remaining tables.
	maxSampleTime = time.Second
)

// firstRows is the sample of one table.
type firstRows struct {
	rows   [][]string
	readAt time.Time
}

// refreshSample gives a copy a new sample and a further challenge if that is due. It returns an error only if the connection is lost.
func (a *attempt) refreshSample(ctx context.Context, t *task) error {
	past := a.history.copyOf(t)
	if time.Since(past.sampledAt) < sampleInterval || time.Since(a.history.sampleFailedAt) < sampleInterval {
		return nil
	}
	maps.DeleteFunc(a.history.firstRows, func(_ string, first firstRows) bool { return time.Since(first.readAt) >= sampleInterval })

	reader := a.connection.Table(t.work(a.connection))
	var tables []conn.ListedTable
	err := a.tryQuery(ctx, func(ctx context.Context) (err error) {
		tables, err = reader.ListTables(ctx, t.query.Shape)
		return err
	})
	if err != nil {
		return err
	}

	// Once a task of the round has failed, only the tables that the query mentions are sampled. The others could have the same fault.
	deadline := time.Now().Add(maxSampleTime)
	hasFailure := a.hasLostConnection || slices.ContainsFunc(a.tasks, (*task).hasFailed)
	past.sample = nil
	for _, table := range tablesToSample(tables) {
		_, isRead := a.history.firstRows[table.Name]
		isAffordable := table.IsMentioned || !hasFailure && time.Now().Before(deadline)
		if !isRead && isAffordable && !a.isSlow(table.Name) {
			if err := a.readFirstRows(ctx, reader, table); err != nil {
				return err
			}
		}
		past.sample = append(past.sample, copyfill.SampleTable{Rows: a.history.firstRows[table.Name].rows, IsMentioned: table.IsMentioned})
	}
	past.sampledAt = time.Now()
	past.challenge = past.challenge.Again()
	return nil
}

// isSlow reports whether the round has needed long to list a table. The first rows of a slow view may take as long as all of them.
func (a *attempt) isSlow(table string) bool {
	const slowReadTime = 5 * time.Second
	rows := a.rows[table]
	return rows != nil && rows.readTime > slowReadTime
}

// tablesToSample returns the tables that the query mentions, followed by the others, up to the limit.
func tablesToSample(listed []conn.ListedTable) []conn.ListedTable {
	var mentioned, others []conn.ListedTable
	for _, table := range listed {
		switch {
		case table.IsMentioned:
			mentioned = append(mentioned, table)
		case !mayBeSecret(table.Name):
			others = append(others, table)
		}
	}
	all := append(mentioned, others...)
	return all[:min(len(all), maxSampleTables)]
}

// readFirstRows adds a table to history.firstRows. It returns an error only if the connection is lost.
func (a *attempt) readFirstRows(ctx context.Context, reader conn.TableReader, table conn.ListedTable) error {
	table.Columns = slices.DeleteFunc(slices.Clone(table.Columns), a.isSecretColumn)
	if len(table.Columns) == 0 {
		return nil
	}
	var rows [][]string
	err := a.tryQuery(ctx, func(ctx context.Context) (err error) {
		rows, err = reader.FirstRows(ctx, table, maxSampleRows)
		return err
	})
	a.history.firstRows[table.Name] = firstRows{rows: rows, readAt: time.Now()}
	return err
}

// tryQuery runs a query whose failure does no harm. It returns an error only if the connection is lost.
func (a *attempt) tryQuery(ctx context.Context, run func(context.Context) error) error {
	err := a.transaction.use(ctx, func(int) error { return a.query(ctx, run) })
	if err != nil && !a.transaction.isConnected(ctx) {
		a.history.sampleFailedAt = time.Now() // Otherwise a query that breaks the connection would make every round fail.
		return err
	}
	return nil
}

// isSecretColumn reports whether the name of a column suggests a secret, or whether a copy with secret values may return that column.
func (a *attempt) isSecretColumn(name string) bool {
	return mayBeSecret(name) || slices.ContainsFunc(a.copies, func(t *task) bool {
		returned := t.Query.Returned
		return t.Query.HasSecretValues && (slices.Contains(returned, strings.ToLower(name)) || slices.Contains(returned, "*"))
	})
}

// sensitiveName matches further names under which panels keep secrets. No query for mail needs those, so it can afford to be broad.
var sensitiveName = regexp.MustCompile(`(?i)hash|salt|otp|tfa|priv|session|cookie|oauth|cert|(ssl|dkim|krb\w*|principal)_?key`)

func mayBeSecret(name string) bool {
	return queryshape.IsSecret(name) || sensitiveName.MatchString(name)
}

package reader

// A fallback copy infers "not found" for the keys that it has not asked. Package copyfill challenges that inference with keys from a sample
// of the database. This file takes the sample. For
//
//	SELECT goto FROM alias WHERE address = '%s'
//
// it has the columns goto and address of the first rows of alias. The names come from the words of the query, and not from its analysis,
// because the challenge is there to catch a mistake in that analysis.
//
// The database belongs to somebody else, and the server may log each key. So the sample has no table or column that the query does not
// name, and no secret even if the query names it.

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/copyfill"
	"postraft/ops/source/internal/queryshape"
)

const (
	// sampleInterval is the least time between two samples of a copy. Each is followed by a challenge.
	sampleInterval = 15 * time.Minute

	maxSampleRows = 50

	// sampleTimeLimit is the time after which the server aborts a query for a sample. The copy then does without that table.
	sampleTimeLimit = time.Second
)

// refreshSample gives a copy a new sample and a further challenge if that is due. It returns an error only if the connection is lost.
func (a *attempt) refreshSample(ctx context.Context, t *task) error {
	past := a.history.copyOf(t)
	if time.Since(past.sampledAt) < stretch(sampleInterval, a.request.Readers) {
		return nil
	}
	past.sampledAt = time.Now() // Even a failure counts, or a query that breaks the connection would make every round fail.

	sample, err := a.readSample(ctx, t)
	if err != nil {
		return err
	}
	past.sample = sample
	past.challenge = past.challenge.Again()
	return nil
}

// readSample returns the first rows of the tables that the query of a copy names. It leaves out a table that cannot be read, and returns an
// error only if the connection is lost.
func (a *attempt) readSample(ctx context.Context, t *task) ([]copyfill.SampleTable, error) {
	reader := a.connection.Table(t.work(a.connection))
	var tables []conn.NamedTable
	err := a.tryAlone(ctx, func(ctx context.Context) (err error) {
		tables, err = reader.NamedTables(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}

	var sample []copyfill.SampleTable
	for _, table := range tables {
		table.Columns = slices.DeleteFunc(table.Columns, a.isSecretColumn)
		if len(table.Columns) == 0 {
			continue
		}
		var rows [][]string
		err := a.tryAlone(ctx, func(ctx context.Context) (err error) {
			rows, err = reader.FirstRows(ctx, table, maxSampleRows)
			return err
		})
		if err != nil {
			return nil, err
		}
		sample = append(sample, copyfill.SampleTable{Rows: slices.DeleteFunc(rows, isSecretSetting)})
	}
	return sample, nil
}

// tryAlone runs a query whose failure does no harm. It returns an error only if the connection is lost.
//
// The query gets a short transaction of its own. In a shared one, the tables of the earlier queries would stay locked until it has finished.
// An ALTER TABLE would wait for those locks, and Postfix behind it.
func (a *attempt) tryAlone(ctx context.Context, run func(context.Context) error) error {
	options := conn.Transaction{Access: conn.ReadOnly, StatementLimit: sampleTimeLimit}
	err := a.transaction.runAlone(ctx, options, func() error { return a.query(ctx, run) })
	if err != nil && !a.transaction.isConnected(ctx) {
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

// isSecretSetting reports whether one cell of a row says that another is a secret, as in ("smtp_password", "kq7wz2").
func isSecretSetting(row []string) bool {
	return slices.ContainsFunc(row, func(cell string) bool { return !strings.Contains(cell, "@") && queryshape.IsSecret(cell) })
}

// sensitiveName matches further names under which panels keep secrets. No query for mail needs those, so it can afford to be broad.
var sensitiveName = regexp.MustCompile(`(?i)hash|salt|otp|tfa|priv|session|cookie|oauth|cert|(access|ssl|dkim|krb\w*|principal)_?key`)

func mayBeSecret(name string) bool {
	return queryshape.IsSecret(name) || sensitiveName.MatchString(name)
}

package reader

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strconv"

	"postraft/dict/internal/database/conn"
	"postraft/dict/internal/database/copyfill"
	"postraft/dict/internal/database/copytable"
	"postraft/dict/internal/database/settings"
)

// NewQuery describes Postfix's lookups in a table, for its fallback copy. It does not contact the server.
func NewQuery(table conn.Table) (*copyfill.Query, error) {
	if err := table.Format().Check(); err != nil {
		return nil, err
	}
	lookup, err := table.Driver.Lookup(table.File)
	if err != nil {
		return nil, err
	}
	query := &copyfill.Query{Shape: lookup.Shape}
	if table.File.IsYes(settings.SecretValues) {
		query.HasSecretValues = true
	}

	// The digest of these settings identifies the copy. Any change to their list makes all existing copies start again.
	definition := []string{copytable.Version, table.Driver.Traits().Type}
	definition = append(definition, lookup.Definition...)
	definition = append(definition,
		string(table.Format()),
		table.File.List("domain"),
		table.File.Get("expansion_limit"),
		strconv.FormatBool(query.HasSecretValues),
	)
	query.Definition = Digest(definition...)

	domains, err := settings.ParseDomains(table.File)
	if err != nil {
		return nil, fmt.Errorf("a file in the setting domain cannot be used: %w", err)
	}
	if domains != nil {
		query.Domains = domains.AllowedNames()
		query.HasDomainSetting = true
		query.HasDomainTables = domains.HasTables()
	}
	return query, nil
}

// Digest returns a short digest of some texts.
func Digest(parts ...string) string {
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(nil, "%q", parts)))
}

// TryLookup runs the query of a fallback copy once, to find out whether its settings work. The error has no password.
func TryLookup(ctx context.Context, pool *conn.Pool, table Table) error {
	return withReader(ctx, pool, table, func(ctx context.Context, reader conn.TableReader) error {
		return tryLookup(ctx, reader, table)
	})
}

// withReader calls use within a read-only transaction, on one host after the other until it succeeds. The error has no password.
func withReader(ctx context.Context, pool *conn.Pool, table Table, use func(context.Context, conn.TableReader) error) error {
	t := &task{Table: table}
	options := conn.Transaction{Access: conn.ReadOnly, StatementLimit: timeLeft(ctx)}
	err := pool.Use(ctx, table.Table, func(ctx context.Context, connection *conn.Connection) error {
		transaction := newTransaction(connection, options, table.Driver.Traits())
		defer transaction.close(ctx)
		if err := transaction.restart(ctx); err != nil {
			return err
		}
		return use(ctx, connection.Table(t.work(connection)))
	})
	if err != nil {
		return table.Notes.Redact(err)
	}
	return nil
}

package reader

// The answers in a fallback copy are valid only for the settings that produced them: after an edit of the query or of result_format, the
// copy must be filled again. This file collects those settings from the table's file, and computes the digest by which a copy is matched
// with them.

import (
	"crypto/sha256"
	"fmt"
	"strconv"

	"postraft/dict/fallback/copytable"
	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/copyfill"
	"postraft/ops/source/internal/tablecf"
)

// NewQuery describes how Postfix looks up a key in a table. It does not contact the server.
func NewQuery(table conn.Table) (*copyfill.Query, error) {
	if err := table.Format().Check(); err != nil {
		return nil, err
	}
	lookup, err := table.Driver.Lookup(table.File)
	if err != nil {
		return nil, err
	}
	query := &copyfill.Query{Shape: lookup.Shape, DependsOnEncoding: lookup.DependsOnEncoding}
	if table.File.IsYes(tablecf.SecretValues) {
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

	domains, err := tablecf.ParseDomains(table.File)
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

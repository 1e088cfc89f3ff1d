// Package pgsql is the driver for the tables of pgsql_table(5), on PostgreSQL and behind a pooler such as PgBouncer.
//
// It reaches a server as libpq does for Postfix (login.go). session.go makes the server protect itself against a reader that vanishes, and
// query.go runs the queries.
package pgsql

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/queryshape"
	"postraft/ops/source/internal/sqltable"
	"postraft/ops/source/internal/tablecf"
)

// defaultEncoding is the client encoding of a file without the setting "encoding".
const defaultEncoding = "UTF8"

// Postfix has the setting "encoding" from release 3.encodingSince on. Earlier releases always use LATIN1.
const encodingSince = 8

// Driver implements conn.Driver.
type Driver struct{}

// Traits implements conn.Driver.
func (Driver) Traits() conn.Traits {
	traits := sqltable.Traits("pgsql")
	traits.Lookup = append(traits.Lookup, "select_function")
	traits.Options = append(traits.Options, "encoding")
	traits.DefaultEncoding = defaultEncoding
	traits.EncodingSince = encodingSince
	return traits
}

// Hosts implements conn.Driver.
func (Driver) Hosts(file *tablecf.File) []string {
	return sqltable.Hosts(file, isSocketDir)
}

func isSocketDir(name string) bool {
	return strings.HasPrefix(name, "/")
}

// HostNames implements conn.Driver. One URI may list several hosts.
func (Driver) HostNames(file *tablecf.File, host string) []string {
	config, err := newConfig(file, host)
	if err != nil {
		return nil // The login reports the error.
	}
	names := []string{config.Host}
	for _, other := range config.Fallbacks {
		names = append(names, other.Host)
	}
	return slices.Compact(names)
}

// Describe implements conn.Driver.
func (d Driver) Describe(file *tablecf.File) string {
	return "the pgsql database " + d.databases(file) + " on"
}

// databases returns the names of the databases, which may be a part of a URI.
func (d Driver) databases(file *tablecf.File) string {
	var names []string
	for _, host := range d.Hosts(file) {
		if config, err := newConfig(file, host); err == nil {
			names = append(names, cmp.Or(config.Database, config.User))
		}
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), " ")
}

// UsesAmbientCredentials implements conn.Driver. The keywords of a connection string can name a file with a password or a key. Without a user or
// a password, the library takes the name of the process's user, and its .pgpass.
func (d Driver) UsesAmbientCredentials(file *tablecf.File) bool {
	if strings.ContainsAny(file.Get("dbname"), "=?") {
		return true
	}
	for _, host := range d.Hosts(file) {
		if strings.Contains(host, "?") || !hasOwnPassword(file, host) {
			return true
		}
		if slices.ContainsFunc(d.HostNames(file, host), isSocketDir) {
			return true
		}
	}
	return false
}

// Lookup implements conn.Driver.
func (d Driver) Lookup(file *tablecf.File) (conn.Lookup, error) {
	query, err := lookupQuery(file)
	if err != nil {
		return conn.Lookup{}, err
	}
	return sqltable.DescribeLookup(file, query, queryshape.PostgreSQL{}, d.databases(file)), nil
}

// lookupQuery is sqltable.LookupQuery, but also knows the obsolete setting select_function.
func lookupQuery(file *tablecf.File) (string, error) {
	if usesSelectFunction(file) {
		return "SELECT " + file.Get("select_function") + "('%s')", nil
	}
	return sqltable.LookupQuery(file)
}

func usesSelectFunction(file *tablecf.File) bool {
	return file.Get("query") == "" && file.Get("select_function") != ""
}

// Dump implements conn.Driver.
func (d Driver) Dump(file *tablecf.File) (conn.Dump, error) {
	return sqltable.DescribeDump(file, queryshape.PostgreSQL{}, d.databases(file), cmp.Or(file.Get("encoding"), defaultEncoding))
}

// DeriveDump implements conn.Driver.
func (Driver) DeriveDump(file *tablecf.File) (lines string, err error) {
	if usesSelectFunction(file) {
		return "", errors.New("select_function takes one key")
	}
	return sqltable.DeriveDump(file, queryshape.PostgreSQL{})
}

// NoticeDeviations implements conn.Driver.
func (Driver) NoticeDeviations(file *tablecf.File, notes *tablecf.Notes) {
	sqltable.NoticeCharacterSet(notes, "encoding", file.Get("encoding"))
}

func language() sqltable.Language {
	return sqltable.Language{
		Dialect:      queryshape.PostgreSQL{},
		NameQuote:    `"`,
		CatalogQuery: catalogQuery,
		AccentTest:   `pg_collation_for(k), (left(k, 0) || 'e' = left(k, 0) || U&'\00E9')::int`,
	}
}

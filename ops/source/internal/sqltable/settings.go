// Package sqltable has the part of a driver that is the same for all SQL servers: the settings that mysql_table(5) and pgsql_table(5)
// share, and a conn.TableReader. A driver supplies a Language that describes its SQL, and a Querier that runs statements.
package sqltable

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"postraft/dict"
	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/queryshape"
	"postraft/ops/source/internal/tablecf"
)

// dumpSetting is the name of postraft's own setting with the query for all entries.
const dumpSetting = "dump_query"

// Traits returns the traits that all SQL tables have. The driver adds its own settings.
func Traits(tableType string) conn.Traits {
	return conn.Traits{
		Type:            tableType,
		Account:         "user",
		Password:        "password",
		Address:         []string{"hosts", "dbname"},
		Format:          []string{"result_format"},
		Lookup:          []string{"query", "select_field", "table", "where_field", "additional_conditions"},
		Dump:            []string{dumpSetting},
		Options:         []string{"idle_interval", "retry_interval"},
		HasTransactions: true,
	}
}

// Hosts returns the words of "hosts". Like Postfix, it prefers those that are reached through a UNIX-domain socket.
func Hosts(file *tablecf.File, isSocket func(name string) bool) []string {
	var local, remote []string
	for _, host := range file.WordsOr("hosts", "localhost") {
		name, _ := conn.SplitHost(host)
		if isSocket(name) {
			local = append(local, host)
		} else {
			remote = append(remote, host)
		}
	}
	return append(local, remote...)
}

// LookupQuery returns the query with which Postfix looks up a key.
func LookupQuery(file *tablecf.File) (string, error) {
	if query := file.Get("query"); query != "" {
		return query, nil
	}

	// See OBSOLETE QUERY INTERFACE in mysql_table(5).
	field := file.Get("select_field")
	table := file.Get("table")
	keyColumn := file.Get("where_field")
	if field == "" || table == "" || keyColumn == "" {
		return "", errors.New("it has neither query, nor all of select_field, table and where_field")
	}
	return fmt.Sprintf("SELECT %s FROM %s WHERE %s = '%%s' %s", field, table, keyColumn, file.Get("additional_conditions")), nil
}

// DescribeLookup implements conn.Driver.Lookup for a query. database is the name of the database that the file selects.
func DescribeLookup(file *tablecf.File, query string, dialect queryshape.Dialect, database string) conn.Lookup {
	return conn.Lookup{
		Text:              query,
		Shape:             queryshape.OfSQL(query, dialect),
		IsRepeatable:      queryshape.IsRepeatable(query, dialect),
		DependsOnEncoding: !dict.IsASCII([]byte(query)),
		Definition:        []string{squeeze(query), database, file.Get("charset"), file.Get("encoding")},
	}
}

// DescribeDump implements conn.Driver.Dump. selection has the driver's settings that can change the result.
func DescribeDump(file *tablecf.File, dialect queryshape.Dialect, selection ...string) (conn.Dump, error) {
	query := file.Get(dumpSetting)
	if query == "" {
		return conn.Dump{}, fmt.Errorf("has no %s, which selects all entries", dumpSetting)
	}
	return conn.Dump{
		IsRepeatable: IsRepeatableDump(query, dialect),
		Definition:   append([]string{strings.TrimRight(squeeze(query), "; ")}, selection...),
	}, nil
}

// IsRepeatableDump is queryshape.IsRepeatable for a query without placeholders, in which a percent sign stands for itself.
func IsRepeatableDump(query string, dialect queryshape.Dialect) bool {
	return queryshape.IsRepeatable(strings.ReplaceAll(query, "%", "%%"), dialect)
}

// DeriveDump implements conn.Driver.DeriveDump.
func DeriveDump(file *tablecf.File, dialect queryshape.Dialect) (lines string, err error) {
	if file.Get("domain") != "" {
		return "", errors.New("domain limits the keys")
	}
	lookup, err := LookupQuery(file)
	if err != nil {
		return "", err
	}
	dump, err := queryshape.DumpQuery(lookup, dialect)
	if err != nil {
		return "", err
	}
	return dumpSetting + " = " + dump, nil
}

// NoticeCharacterSet adds a notice unless a setting is empty or selects UTF-8. Whether Postfix applies it depends on its version, and on
// that of its client library.
func NoticeCharacterSet(notes *tablecf.Notes, setting, value string) {
	name := strings.ReplaceAll(strings.ToLower(value), "-", "")
	if name != "" && !strings.HasPrefix(name, "utf8") {
		notes.Notice("%s is %s, so Postfix may find other non-ASCII addresses than postraft does", setting, value)
	}
}

var literalOrSpace = regexp.MustCompile(`'[^']*'|"[^"]*"|\s+`)

// squeeze makes a query independent of its indentation. It replaces each run of white space outside a literal with one space.
func squeeze(query string) string {
	return literalOrSpace.ReplaceAllStringFunc(query, func(match string) string {
		return cmp.Or(strings.TrimSpace(match), " ")
	})
}

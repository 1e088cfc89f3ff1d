// Package mysql is the driver for the tables of mysql_table(5), on MySQL and MariaDB.
//
// It reaches a server as Postfix's client library does: with the defaults in my.cnf (optionfile.go), and with TLS where the server offers
// it (tls.go). session.go makes the server protect itself against a reader that vanishes, and query.go runs the queries.
package mysql

import (
	"regexp"
	"strings"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/queryshape"
	"postraft/ops/source/internal/sqltable"
	"postraft/ops/source/internal/tablecf"
)

// Driver implements conn.Driver.
type Driver struct{}

// Traits implements conn.Driver.
func (Driver) Traits() conn.Traits {
	traits := sqltable.Traits("mysql")
	traits.Options = append(traits.Options, "charset", "require_result_set", "tls_ciphers", "tls_verify_cert")
	traits.Files = []string{"option_file", "option_group", "tls_cert_file", "tls_key_file", "tls_CAfile", "tls_CApath"}
	traits.DefaultEncoding = defaultCharset
	traits.EncodingSince = charsetSince
	return traits
}

// Hosts implements conn.Driver. For the client library, the name "localhost" means a socket.
func (Driver) Hosts(file *tablecf.File) []string {
	return sqltable.Hosts(file, func(name string) bool {
		return strings.HasPrefix(name, "/") || strings.EqualFold(name, "localhost")
	})
}

// HostNames implements conn.Driver.
func (Driver) HostNames(file *tablecf.File, host string) []string {
	options, _ := readOptions(file) // The login reports an unreadable option file.
	_, address := addressOf(host, options)
	name, _ := conn.SplitHost(address)
	return []string{name}
}

// Describe implements conn.Driver.
func (Driver) Describe(file *tablecf.File) string {
	return "the mysql database " + file.Get("dbname") + " on"
}

// UsesAmbientCredentials implements conn.Driver. Without a user, the login comes from the system's my.cnf.
func (d Driver) UsesAmbientCredentials(file *tablecf.File) bool {
	options, _ := readOptions(file) // The login reports an unreadable option file.
	for _, host := range d.Hosts(file) {
		if network, _ := addressOf(host, options); network == "unix" {
			return true
		}
	}
	return file.Get("user") == ""
}

// Lookup implements conn.Driver.
func (Driver) Lookup(file *tablecf.File) (conn.Lookup, error) {
	query, err := sqltable.LookupQuery(file)
	if err != nil {
		return conn.Lookup{}, err
	}
	lookup := sqltable.DescribeLookup(file, query, queryshape.MySQL{}, file.Get("dbname"))
	if conversion.MatchString(query) {
		lookup.DependsOnEncoding = true
	}
	return lookup, nil
}

// conversion matches a call such as CAST(address AS CHAR). Its result has the collation of the session, which changes with the encoding, and
// which decides whether strasse equals straße, for example.
var conversion = regexp.MustCompile(`(?i)\b(cast|convert)\s*\(`)

// Dump implements conn.Driver.
func (Driver) Dump(file *tablecf.File) (conn.Dump, error) {
	return sqltable.DescribeDump(file, queryshape.MySQL{}, file.Get("dbname"), file.Get("charset"))
}

// DeriveDump implements conn.Driver.
func (Driver) DeriveDump(file *tablecf.File) (lines string, err error) {
	return sqltable.DeriveDump(file, queryshape.MySQL{})
}

// NoticeDeviations implements conn.Driver.
func (Driver) NoticeDeviations(file *tablecf.File, notes *tablecf.Notes) {
	options, _ := readOptions(file) // The login reports an unreadable option file.
	sqltable.NoticeCharacterSet(notes, "charset", file.Get("charset"))
	sqltable.NoticeCharacterSet(notes, "default-character-set in my.cnf", options["default-character-set"])
	if options["init-command"] != "" {
		notes.Notice("init-command in my.cnf has no effect")
	}
}

func language() sqltable.Language {
	return sqltable.Language{
		Dialect:      queryshape.MySQL{},
		NameQuote:    "`",
		CatalogQuery: catalogQuery,
		AccentTest:   "COLLATION(k), CONCAT(LEFT(k, 0), 'e') = CONCAT(LEFT(k, 0), _utf8mb4 X'C3A9')",
	}
}

// Package conn defines what postraft needs from a kind of database, and chooses among the hosts of one.
//
// A Driver understands the file of a table, and opens a Session with one host. A Session runs transactions, in which a TableReader runs the
// queries of one table. A Pool keeps a session between two readings, and remembers which hosts are down.
//
// Two queries can describe a table:
//
//	the lookup   Postfix's query for one key   SELECT goto FROM alias WHERE address = '%s'
//	the dump     a query for all entries       SELECT address, goto FROM alias
//
// A source is a raft table with the result of the dump. A fallback copy is a raft table with the results of many lookups.
package conn

import (
	"context"

	"postraft/ops/source/internal/queryshape"
	"postraft/ops/source/internal/tablecf"
)

// A Driver implements one of Postfix's table types. It has no state, and any goroutine may call it. Only Open contacts a server.
type Driver interface {
	// Traits returns the constant facts about the table type.
	Traits() Traits

	// Hosts returns the hosts of a file, in the order of preference. Each may be a URI with a password.
	Hosts(file *tablecf.File) []string

	// HostNames returns the DNS names that Open resolves for one of the hosts. A socket has none.
	HostNames(file *tablecf.File, host string) []string

	// Describe names the database for a person, without its hosts, as in "the mysql database mail on".
	Describe(file *tablecf.File) string

	// UsesAmbientCredentials reports whether a login may use credentials that come with the process instead of the file. That is so for a
	// UNIX-domain socket, whose server can see the user of the process, and for a password that the client library takes from ~/.pgpass.
	UsesAmbientCredentials(file *tablecf.File) bool

	// Lookup describes Postfix's query for one key.
	Lookup(file *tablecf.File) (Lookup, error)

	// Dump describes the query for all entries. The error says what the file lacks, as in "has no dump_query".
	Dump(file *tablecf.File) (Dump, error)

	// DeriveDump turns the lookup into a dump, and returns the lines that add it to the file.
	DeriveDump(file *tablecf.File) (lines string, err error)

	// NoticeDeviations adds a notice for each known setting whose value may give Postfix other answers than the dump has.
	NoticeDeviations(file *tablecf.File, notes *tablecf.Notes)

	// Open logs in to one of the hosts, within ConnectTimeout unless the file says otherwise. It adds any password that it takes from
	// elsewhere to the notes. An error names the host, and is a dberr.ErrLoginRefused if it counts against the account.
	Open(ctx context.Context, file *tablecf.File, host string, notes *tablecf.Notes) (Session, error)
}

// Traits are the constant facts about a table type. Most of them are the names of settings.
type Traits struct {
	Type string // as in main.cf, such as "mysql"

	Account  string   // the setting with the name of the account
	Password string   // the setting with its password
	Address  []string // the settings that select the servers, and the database on them
	Format   []string // the names of result_format, of which the first one that is set counts

	Lookup []string // the settings that make up the lookup
	Dump   []string // the settings that make up the dump, with the main one first; Postfix ignores them

	Files   []string // the settings that select a file to read
	Options []string // all other settings that the driver knows; an unknown one gets a notice

	// DefaultEncoding is the encoding that Postfix asks for if the file sets none. It does so from release 3.EncodingSince on. Both are
	// zero if the type has no such setting.
	DefaultEncoding string
	EncodingSince   int

	// HasTransactions says that a transaction shows one moment of the database, and holds locks until its end.
	HasTransactions bool

	// SharesFailedLogins says that the servers count the failed logins of an account together, as those of a directory do.
	SharesFailedLogins bool
}

// A Lookup describes Postfix's query for one key.
type Lookup struct {
	Text         string // the query or the filter, with its placeholders
	Shape        queryshape.Shape
	IsRepeatable bool // it only reads, so that running it twice gives the same answer and has no effect

	// DependsOnEncoding says that the text may mean something else in another encoding of the session, even for a key in ASCII.
	DependsOnEncoding bool

	// Definition has every setting of the driver that can change an answer, and none that only says how to connect. Its digest is
	// stored in the fallback copy, so any change of its form makes all existing copies start again.
	Definition []string
}

// A Dump describes a query for all entries.
type Dump struct {
	IsRepeatable bool // as for a Lookup

	// Definition is as for a Lookup. The nodes of a cluster compare its digest, also during an upgrade, so its form must not change.
	Definition []string
}

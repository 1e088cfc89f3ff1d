// Package sourcetest gives the tests of other packages a database that exists only in memory, and works on the simulated clock. No program
// imports it.
package sourcetest

import (
	"postraft/ops/source"
	"postraft/ops/source/internal/memdb"
)

// A Database is a set of servers, each with the tables domain, mailbox, alias and twin. It takes the files of mysql_table(5).
type Database struct {
	*memdb.Database
}

// A Server is one host of a Database.
type Server = memdb.Server

// NewDatabase returns a database without servers.
func NewDatabase() *Database {
	return &Database{Database: memdb.NewDatabase()}
}

// Attach makes a source or a fallback copy read from this database.
func (d *Database) Attach(from *source.Source) {
	from.Driver = d.Database
}

// Login returns the lines of a table's file that reach the servers with some host names.
func Login(hosts string) string {
	return memdb.Login(hosts)
}

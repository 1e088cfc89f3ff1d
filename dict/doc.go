// Package dict defines Postfix lookup tables: their flags and names (maptype:mapname), how keys are folded, how the
// source text of postmap(1) is read and written, and the interfaces to read and change a table. It does not know raft,
// sockets or disks.
//
// A lookup has one of three results: found, not found, or an error. An error is an ErrRetry or ErrConfig for errors.Is.
// "Not found" always means that the key does not exist: Postfix may bounce mail because of it.
//
// # Packages below this one
//
// Table types and file formats:
//
//	pattern     cidr, regexp and pcre tables
//	csvtable    tables as CSV
//	tablefile   reads a table from a file in any of these formats
//	maincf      the parser of main.cf and master.cf
//	mailaddr    the syntax of addresses and host names
//	stale       recognizes the lookup whose "not found" would reject a recipient
//	fallback    answers lookups from a copy while an SQL or LDAP server is down
//
// Helpers for all other packages:
//
//	budget          keeps the memory of a process below a limit
//	base/private    files with secrets
//	base/safefile   replaces a file atomically
//	base/plural     makes a noun agree with a number
//	base/spelling   recognizes typing errors
//	base/throttle   drops repeated warnings
//	base/wait       locks and pauses that end with a context
//	base/testkit    ports, certificates and waiting, for tests
//
// # Words
//
// An entry is what Postfix sees: a key with one value. An Item is all that a raft table holds for a key, and consists of up to two
// layers: the permanent value, and a temporary one that hides it. Each Layer has its own note. A row is a line of a CSV file or a result
// of a query, before it has become an entry.
//
// # Source text
//
// LoadSource reads the input format of postmap(1), and SourceWriter writes it. Entries are logical lines of key, white
// space and value. There are comments and continuation lines, and quotes are part of the key.
//
// Some entries do not fit into this format: a key with unquoted white space, a value with a newline, a key that folding
// would change. They are written as a comment, which LoadSource understands and postmap ignores:
//
//	#postraft:entry "key" "value"
//
// Both strings are quoted as in Go. They are never folded.
//
// LoadSource refuses text that looks like CSV, unless it has the comment "#postraft:format text". SourceWriter adds that
// comment where it is needed. Package csvtable reads and writes CSV.
package dict

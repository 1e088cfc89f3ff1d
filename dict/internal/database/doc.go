// Package database has no code. The packages below it hold what postraft knows about the tables of an SQL or LDAP database, apart from
// the connection. None of them does any input or output, and each imports only those before it:
//
//	queryshape   reads the text of a query: how it uses the key, and which rows can affect which keys
//	copytable    defines the entries of a fallback copy, and derives the answer for any key from them
//	copyfill     turns the rows of one snapshot into the edits of a copy
//
// A source.Reader takes the snapshots, and package sourcesync schedules, guards and commits its rounds.
package database

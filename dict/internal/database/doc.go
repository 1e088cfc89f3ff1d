// Package database is the home of all that postraft knows about SQL and LDAP tables. It defines the errors that the packages below it
// share. Each of those imports only the ones before it in this list:
//
//	settings     one of Postfix's files, such as /etc/postfix/alias.cf, and the settings that all kinds of table have
//	queryshape   reads the text of a query: how it uses the key, and which rows can affect which keys
//	copytable    defines the entries of a fallback copy, and derives the answer for any key from them
//	copyfill     turns the rows of a database into the edits of a fallback copy
//	tlsclient    verifies a server as Postfix's client libraries do
//	conn         the interface Driver, and the choice among the hosts of a database
//	sqltable     the part of a driver that is the same for all SQL servers
//	mysql        the driver for MySQL and MariaDB
//	pgsql        the driver for PostgreSQL
//	ldap         the driver for LDAP
//	memory       a driver without a server, for tests
//	drivers      lists the drivers
//	duplicate    applies an edit of Postfix's file to the agent's own settings
//	reader       reads all tables of one database in a round
//
// Package source is their public face. Package sourcesync decides when a round runs, and commits what it has read.
//
// To add a kind of database, implement conn.Driver in a new package, and add it to the list in package drivers.
package database

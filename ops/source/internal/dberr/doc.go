// Package dberr is the home of all that postraft knows about SQL and LDAP tables. It defines the errors that the packages below it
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
// # From a row to an answer
//
// Suppose that Postfix has this query, and that a panel inserts the row (info, example.com, ann@example.com):
//
//		SELECT goto FROM alias WHERE user = '%u' AND domain = '%d'
//
//	 1. Within two seconds, sourcesync begins a round, which is one reading of all tables of the database. conn picks a host, and the driver
//	    begins a read-only transaction.
//	 2. queryshape has found that the answers depend on three columns of alias. reader lists those, and sees that their checksum has changed.
//	 3. copyfill collects the words of the rows, here info and example.com, and builds probes from them. A probe is a key such as
//	    info@example.com, or a template such as {user}@example.com, which stands for all users that no row mentions.
//	 4. reader runs Postfix's own query for each probe whose rows have changed. copyfill stores each answer with a digest of those rows. The
//	    lookups use short transactions, and an answer is dropped if its rows differ in that transaction.
//	 5. sourcesync passes the round through its guards, and commits all its tables as one change.
//	 6. The server fails. smtpd(8) looks up info@example.com, and package proxy gets an error from the stock proxymap(8), so it turns to the copy.
//	 7. copytable maps the key to its probe, finds that the stored digest still matches the words, and returns ann@example.com. For
//	    zoe@example.com, the template says "not found", and the rule for stale tables defers the message.
//
// To add a kind of database, implement conn.Driver in a new package, and add it to the list in package drivers.
package dberr

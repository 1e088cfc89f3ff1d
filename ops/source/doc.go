// Package source reads all entries of a table from where a site keeps them: from an SQL or LDAP server, described by a file in
// the format of mysql_table(5), pgsql_table(5) or ldap_table(5), or from the output of a command. For a table of another
// cluster it only parses the settings.
//
// The entries are the answers that Postfix would get from the server with the same file, including the order of the values.
// Where a table cannot reproduce Postfix's behaviour, the reading has a notice or fails.
//
// Files are parsed again for each reading, so a new password needs no restart. Errors and names never contain a password.
//
// # Internal packages
//
// These read a database. Each imports only the ones before it:
//
//	dberr        the errors that the others share
//	tablecf      one of Postfix's files, such as /etc/postfix/alias.cf, and the settings that all kinds of table have
//	queryshape   reads the text of a query: how it uses the key, and which rows can affect which keys
//	copyfill     turns the rows of a database into the edits of a fallback copy
//	tlsclient    verifies a server as Postfix's client libraries do
//	conn         the interface Driver, and the choice among the hosts of a database
//	sqltable     the part of a driver that is the same for all SQL servers
//	mysql        the driver for MySQL and MariaDB
//	pgsql        the driver for PostgreSQL
//	ldap         the driver for LDAP
//	memdb        a driver without a server, for tests
//	drivers      lists the drivers
//	duplicate    applies an edit of Postfix's file to the agent's own settings
//	reader       reads all tables of one database in a round
//
// Package dict/fallback/copytable defines the entries of a fallback copy, and derives the answer for any key from them. In the agent,
// package sourcesync decides when a round runs, and commits what it has read. Package database connects it with the fallback copies and the
// rehearsal of outages.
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
package source

// Package database is the agent's care for the SQL and LDAP tables of its relay, and for its other sources. A source is a query or a
// command from which a raft table is synchronized. A fallback copy is a raft table with the answers of an SQL or LDAP table, for the time
// that its server is down. If main.cf has raft:alias in place of mysql:/etc/postfix/alias.cf, the latter is called the original of that
// raft table.
//
// A Manager owns these packages' parts, and connects them:
//
//	sourcesync   synchronizes raft tables and fallback copies from their sources
//	fallbacks    compares live answers with a fallback copy, and reports differences to its reader
//	copylag      notices when a copy has fallen behind its server, so that it does not answer in the next outage
//	dbsettings   notices an edit of Postfix's SQL or LDAP file, and uses the new settings once they have passed a test
//	dependency   says which mail needs which database
//	rehearsal    traces sample messages with and without the server, and so tests whether mail to existing recipients is accepted
//
// Package proxy forwards lookups to the stock service, lets identical ones share an answer, and turns to the copy when the server fails or
// hangs.
package database

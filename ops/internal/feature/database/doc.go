// Package database groups the agent's care for the SQL and LDAP tables of its relay.
//
//	fallbacks    compares live answers with a fallback copy, and reports differences to its reader
//	dbsettings   notices an edit of Postfix's SQL or LDAP file, and uses the new settings once they have passed a test
//	dependency   says which mail needs which database
//	rehearsal    traces sample messages with and without the server, and so tests whether known mail flows
//
// Package sourcesync fills the copies. Package proxy forwards lookups to the stock service, lets identical ones share an answer, and turns
// to the copy when the server fails or hangs.
package database

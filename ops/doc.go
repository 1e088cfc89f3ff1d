// Package ops is the root of everything that an agent does with a cluster: it serves the HTTP API, checks and commits changes, migrates
// relays, and synchronizes tables from their sources.
//
// Other programs need two of the packages below this one:
//
//	client      the client of the HTTP API
//	api         its requests, replies, errors and warnings
//
// Every agent uses these:
//
//	agent       the long-running process, which starts and connects all parts
//	tables      the operations on the replicated tables
//	keyring     reads and rotates the cluster secret
//	internal    the write path (service), the HTTP servers (server), and the features, such as the console (feature)
//
// A site can do without the others:
//
//	adopt       migrates a Postfix instance to raft tables, and back
//	check       finds mistakes in tables
//	route       predicts what Postfix does with a message
//	filewatch   imports a file whenever it changes
//	sourcesync  synchronizes tables from SQL, LDAP, commands and other clusters
//
// The directory docs contains the manual, and dist the files that the packages install.
//
// Deprecated: This package itself only keeps the names of version 1.1. Use the packages below it instead.
package ops

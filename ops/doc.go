// Package ops is the root of everything that an agent does with a cluster: it serves the HTTP API, checks and commits changes, migrates
// relays, and synchronizes tables from their sources. Other programs need only the packages client and api.
//
// These are the folders in ops and ops/internal. Each imports only those that are listed before it:
//
//	acl, board, cachesettings         small helpers that import nothing else of ops
//	changeset, hold, threeway         comparing and merging the versions of a table
//	hostmemory, lastexit, loginpause  facts about this host and its agent
//	tables                            the operations on the replicated tables
//	api, opstest                      the types of the HTTP API; fixtures for tests
//	fsutil, task, filestate           files and background jobs
//	keyring, autosave                 the cluster secret; automatic snapshots
//	postfix                           main.cf, master.cf, and what each parameter means
//	route, access                     what Postfix does with a message; who may do what
//	relays                            the Postfix instances of this host and of the site
//	migration                         the record of a migration, and its original files
//	check, client                     mistakes in tables; the client of the HTTP API
//	service                           the core: rights, writes, reads, members and snapshots
//	server                            the HTTP servers
//	feature                           what is built on the core
//	agent                             the process that starts and connects all parts
//	adopt                             migrates a Postfix instance to raft tables, and back
//	sourcesync, filewatch             what commands need of two features
//
// The directory docs contains the manual, and dist the files that the packages install.
package ops

// Package failover decides who answers a lookup in an SQL or LDAP table: its server, a stand-in, or nobody.
//
// The server owns the data, so Postfix gets its answer for as long as it gives one, however slowly. While the server fails or hangs, the
// stand-in answers. If there is a reason to doubt that answer, the lookup gets RETRY, which defers the mail as plain Postfix would.
//
// A server that refuses Postfix's login is not down. Its rows can change while the stand-in cannot be synchronized, so such a failure
// gets RETRY too. Postfix then defers the message at that table, and no further table causes a failed login.
//
// Nor does a stand-in answer if its syncs had stopped while the server was still working. Package copylag calls such a stand-in behind.
//
// # Terms
//
// The server is always the SQL or LDAP server. Lookups reach it through the stock service, which is Postfix's own proxymap(8).
//
// A stand-in is the local copy of a table on a server: a raft table that can answer in its place. There are two kinds:
//
//	kind             Postfix asks for    the server's table is                 the stand-in is
//	fallback copy    mysql:/boxes.cf     that table                            a raft table that stores its answers
//	migrated table   raft:boxes          mysql:/boxes.cf, called the original  raft:boxes, which is synchronized from the original
//
// A stand-in is unusable if it can answer no key at all, for example before its first sync. One of its answers is contradicted if the
// server has given this relay another answer for the same key. A miss is the answer "not found".
//
// # Where to read
//
//	decide.go     who answers one lookup, as one function from facts to an action
//	query.go      one request: it gathers the facts and performs the actions
//	server.go     asking the server, with hang.go and trial.go, which notice a hang and a recovery
//	health.go     what all lookups on one server share; misslog.go and lookupstats.go record what became of them
//	knownkey.go   the lookups with which hang.go, trial.go and lagprobe.go test a server
//	standin.go    asking the stand-in, with compare.go and contradictions.go, which find and remember its outdated answers
//	lag.go        reporting the server's answers while the syncs fail, which shows that the stand-in is behind
//	miss.go       afterwards, deferring the last miss in Postfix's search for a recipient, in whichever table it occurs
//	predict.go    the same decisions for a simulated lookup, as "postraft route" makes it
//
// The package knows no client connection, and writes no log. Its caller gets a Result, and does both.
package failover

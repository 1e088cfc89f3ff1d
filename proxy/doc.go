// Package proxy is a server for Postfix's proxymap(8) protocol. It answers open, lookup, update, delete and sequence requests for the
// tables that main.cf approves.
//
// # The path of a request
//
//	server.go    accepts a connection
//	conn.go      reads its requests, and writes the replies
//	table.go     resolves the name of the table, and checks its approval
//	request.go   passes each of the five requests to the backend of that table
//
// There are four backends:
//
//	rafttable.go       raft:virtual, a table of the cluster, which is answered from memory
//	cachetable.go      a raft table in which verify(8) or postscreen(8) keeps its cache; its writes are answered before the commit
//	stocktable.go      any other type, such as mysql:/etc/postfix/boxes.cf, which is forwarded to the stock service
//	migratedtable.go   a raft table that may have replaced an SQL or LDAP table; if so, lookups still go to that server first
//
// The stock service is Postfix's own proxymap(8), which keeps running under another name in master.cf.
//
// # While a database is down
//
// An SQL or LDAP server answers for as long as it can. When it fails or hangs, a raft table answers in its place: the migrated table, or
// the fallback copy of a forwarded table. An answer that is in doubt, such as "this recipient is unknown", becomes RETRY. That policy is the
// function decide in internal/failover/decide.go. Beside it, miss.go finds the misses that would reject a recipient.
//
// # Internal packages
//
//	wire        the format of requests and replies
//	stock       the client of the stock service
//	failover    who answers for an SQL or LDAP table; only it uses the packages breaker and sharing
//	cachebuffer holds the writes to caches until the cluster has committed them
//	eventloop   serves many connections from one goroutine
//	nonblock    lets that loop and an ordinary goroutine run the same code
//
// # Statuses
//
// If an answer is not known, the status is RETRY, which defers mail. It is never NOKEY, which may bounce mail, and never BAD or DENY,
// which end the client process. A client accepts no RETRY for an open, so opening an approved table succeeds whatever the state of the
// cluster.
//
// # Connections
//
// Each connection has a goroutine, which can answer every request. On Linux, that goroutine hands the connection to an event loop, which
// wakes up at a third of the cost. Both call the same code, but the loop calls it with nonblock.NoWait. A request that would have to wait
// then keeps its state, and the goroutine finishes it.
//
// # Limits
//
// A request of more than MaxList bytes is read to its end, but not kept, and answered with RETRY.
//
// A client that stalls within a request, or does not read its reply, is dropped after Service.Timeout. Idle connections have no
// timeout. Instead, Config.MaxClients limits the connections and Config.MaxMemory limits their buffers. Beyond a limit the server
// closes the connection that has waited longest for its client.
package proxy

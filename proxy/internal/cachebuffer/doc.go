// Package cachebuffer holds the writes of verify(8) and postscreen(8) until the cluster has committed them.
//
// Each of these daemons has one thread, which waits for every write to its cache. If it had to wait for a commit, so would all its SMTP
// clients. A lost write, in contrast, only costs another probe or test. So a write is stored in a Buffer and answered at once:
//
//	daemon ──> Buffer ──> batches ──> leader ──> raft table on every relay
//
// A lookup gets the buffer's entry if there is one, and otherwise that of this relay's raft table. An entry leaves the buffer when:
//
//   - this relay's raft table has the write (batch.go);
//   - another writer changes the key in the raft table, or an operator replaces that table (entry.go);
//   - it describes a probe of this relay, and has expired (verify.go);
//   - the buffer is full, and evicts it (entry.go).
//
// Of the values of verify(8), only "valid" is sent or taken from the raft table, so that one relay never makes the others refuse mail
// (verify.go). A relay also distrusts its own probes from a time when its aliases may have been out of date (outdated.go).
//
// The order of two relays' writes to one key is best effort. Postfix copes with either order, because its values carry their own times.
//
// The package knows neither sockets nor Raft, and starts no goroutine. Its user sends the batches.
package cachebuffer

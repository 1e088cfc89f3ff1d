// Package proxy is a server for the proxymap(8) protocol of Postfix: open, lookup, update, delete and sequence requests
// for approved tables.
//
// # Wire format
//
// Requests and replies are attribute lists: {name NUL value NUL} NUL. There is no other framing; a list ends with a NUL
// in place of the next name. Since Postfix 3.6 the server first sends an announcement. Then each request gets one reply,
// in the same order. A client may send several requests at once.
//
// There are three versions of the protocol:
//
//	up to 3.5     no announcement; requests have "flags"
//	3.6 to 3.10   announcement; requests have "flags"
//	from 3.11 on  announcement; requests have "instance_flags" and, except for an open, "flags"; all replies have "flags"
//
// The names of the flags in a request show whether the client is from Postfix 3.11 or later. Whether the server sends the
// announcement is set in the Service.
//
// # Statuses
//
//	OK      success
//	NOKEY   the key does not exist
//	RETRY   the answer is not known now: the client defers the mail
//	BAD     the request is malformed
//	DENY    the table is not approved, or the service is read-only
//	CONFIG  an error that lasts until somebody corrects it
//
// A Postfix client accepts only OK, BAD and DENY as the status of an open. Therefore an open of an approved table is
// always OK, whatever the state of the cluster. For other requests BAD and DENY end the client process, so they are never
// used for temporary errors. If the answer is not known, the status is RETRY and never NOKEY.
//
// # Connections
//
// The listening sockets of a service are the agent's own, or were passed to it by a front end (ServeFrontEnd).
//
// Each connection has one goroutine, which can answer every request. On Linux, that goroutine hands the connection to a shared
// event loop for as long as the client sends cheap lookups, because the loop wakes up at a third of the cost. The loop never waits
// for a client or a table. It hands the connection back for a write, a passthrough request, an expensive pattern, an error, or a
// reply that the client is slow to read.
//
// # Limits
//
// A request of more than MaxList bytes is read to its end, but not kept, and answered with RETRY.
//
// A client that stalls within a request, or does not read its reply, is dropped after Service.Timeout. Idle connections have no
// timeout. Instead, Config.MaxClients limits the connections and Config.MaxMemory limits their buffers. Beyond a limit the server
// closes the connection that has waited longest for its client.
package proxy

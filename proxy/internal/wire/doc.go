// Package wire encodes and decodes the messages of Postfix's proxymap(8) protocol. It works on byte slices, and knows neither sockets nor
// tables.
//
// Each message is an attribute list: {name NUL value NUL} NUL. There is no other framing, so a list ends with a NUL in place of the next
// name. With a bar for each NUL, a lookup and its reply are:
//
//	request|lookup|table|raft:virtual|flags|16384|key|info@example.com||
//	status|0|value|ann@example.com||
//
// Each request gets one reply, in order. A client may send several requests at once.
//
// There are three versions of the protocol:
//
//	up to Postfix 3.5   requests have "flags"
//	3.6 to 3.10         the same, but the server first sends the Announcement
//	from 3.11 on        requests have "instance_flags" and, except for an open, "flags"; all replies have "flags"
//
// The reference is Postfix's client, src/global/dict_proxy.c.
package wire

package proxy

// This file describes requests for the mail log, for a service that has the option -v in master.cf:
//
//	open table=raft:virtual status=OK
//	lookup table=raft:virtual key="nobody@example.com" status=NOKEY
//
// A line never has a value, because a table can hold passwords.

import (
	"fmt"
	"strconv"

	"postraft/proxy/internal/wire"
)

// maxLoggedKey is the number of bytes after which a key is cut. Any valid address or domain fits. Even if each byte must be escaped,
// the status still fits into the 2,000 bytes of a line in the mail log.
const maxLoggedKey = 255

func describeRequest(request *wire.Request, reply *wire.Reply) string {
	line := fmt.Sprintf("%s table=%s", request.Op, shortened(string(request.Table)))
	switch request.Op {
	case wire.Lookup, wire.Update, wire.Delete:
		line += " key=" + quoteKey(request.Key)
	case wire.Sequence:
		// This request has no key, but its reply has that of the next entry.
		if reply.Status == wire.OK {
			line += " key=" + quoteKey(reply.Key)
		}
	}
	return line + " status=" + reply.Status.String()
}

// quoteKey escapes a key, which any sender of mail can choose, so that it can neither end the line nor pass for a status.
func quoteKey(key []byte) string {
	if len(key) > maxLoggedKey {
		return strconv.Quote(string(key[:maxLoggedKey])) + "..."
	}
	return strconv.Quote(string(key))
}

package wire

// This file has the replies. The attributes of a reply depend on its request, and not on its status: even a failed lookup has a value.

import (
	"strconv"

	"postraft/dict"
)

// A Status is the result of a request.
type Status uint32

// The statuses have the values of Postfix's src/global/dict_proxy.h.
const (
	OK     Status = 0
	NoKey  Status = 1 // the key certainly does not exist
	Retry  Status = 2 // the answer is not known now, so the client defers the mail
	Bad    Status = 3 // the request is malformed; this ends the client process
	Deny   Status = 4 // the table is not approved, or the service is read-only; this ends the client process
	Config Status = 5 // an error that lasts until somebody corrects it
)

var statusNames = [...]string{"OK", "NOKEY", "RETRY", "BAD", "DENY", "CONFIG"}

// String returns the name that Postfix uses, or the number of a status that a later version of proxymap(8) has sent.
func (s Status) String() string {
	if s > Config {
		return strconv.FormatUint(uint64(s), 10)
	}
	return statusNames[s]
}

// IsAnswer reports whether a lookup has found its key, or has established that the key does not exist.
func (s Status) IsAnswer() bool {
	return s == OK || s == NoKey
}

// A Reply is a reply of a server. The slices of a parsed one point into Raw.
type Reply struct {
	Status Status
	Flags  dict.Flags // of the table; Append needs them only for an open
	Key    []byte     // for a sequence
	Value  []byte     // for a lookup or a sequence

	Raw []byte // the list from which the reply was parsed, if any
}

// ParseReply parses a complete list as the reply to a request of the given type, in any version. A malformed reply gets the status Bad,
// so that it is never taken for an answer.
func ParseReply(list []byte, op Op) Reply {
	s := scanner{rest: list}
	reply := Reply{Raw: list}
	reply.Status = Status(s.number("status"))
	if op == Open || s.isAt("flags") {
		reply.Flags = dict.Flags(s.number("flags"))
	}
	if op == Sequence {
		reply.Key = s.text("key")
	}
	if op == Lookup || op == Sequence {
		reply.Value = s.text("value")
	}
	if s.hasFailed {
		return Reply{Status: Bad, Raw: list}
	}
	return reply
}

// Append appends the reply to dst, in the form that a request calls for. A reply that was parsed is passed on byte for byte.
func (r *Reply) Append(dst []byte, request *Request) []byte {
	if r.Raw != nil {
		return append(dst, r.Raw...)
	}
	dst = appendNumber(dst, "status", uint32(r.Status))
	if isUnknownRequest := request.Op == 0; isUnknownRequest {
		return appendEnd(dst)
	}
	if request.Op == Open || request.Version == Since311 {
		dst = appendNumber(dst, "flags", uint32(r.flagsFor(request)))
	}
	if request.Op == Sequence {
		dst = appendText(dst, "key", r.Key)
	}
	if request.Op == Lookup || request.Op == Sequence {
		dst = appendText(dst, "value", r.Value)
	}
	return appendEnd(dst)
}

// flagsFor returns the flags that proxymap(8) would send. They replace those that the client has for the table.
func (r *Reply) flagsFor(request *Request) dict.Flags {
	if r.Status == Deny || r.Status == Bad {
		return 0
	}
	switch request.Op {
	case Open:
		return r.Flags
	case Update:
		return request.Flags | dict.SyncUpdate | dict.DupReplace
	case Delete:
		return request.Flags | dict.SyncUpdate
	default:
		return request.Flags
	}
}

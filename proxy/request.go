package proxy

import (
	"postraft/dict"
)

// A status is the status of a reply, with the values of src/global/dict_proxy.h.
type status uint32

const (
	statusOK     status = 0
	statusNoKey  status = 1
	statusRetry  status = 2
	statusBad    status = 3
	statusDeny   status = 4
	statusConfig status = 5
)

// An operation is the type of a request.
type operation uint8

const (
	opUnknown operation = iota
	opOpen
	opLookup
	opUpdate
	opDelete
	opSequence
)

func (o operation) String() string {
	return [...]string{"unknown", "open", "lookup", "update", "delete", "sequence"}[o]
}

// A request is a parsed request. Its slices point into the buffer of the connection.
type request struct {
	op            operation
	postfix311    bool // from Postfix 3.11 on; replies have flags
	table         []byte
	instanceFlags dict.Flags // with which the client opened the table
	flags         dict.Flags // of this request; for an open, the flags of the reply
	key           []byte
	value         []byte
	next          bool // of a sequence: next instead of first
}

// A parseResult says what an attribute list is and how it is answered.
type parseResult uint8

const (
	parseOK         parseResult = iota
	parseMalformed              // answered BAD, with the attributes of a reply to this request
	parseNotRequest             // not answered at all
	parseUnknown                // unknown name of a request: answered with status BAD and nothing else
)

// parse reads a request from an attribute list. The parameter postfix311 is used for malformed requests that do not
// show the version of the client.
func (r *request) parse(l *attrList, postfix311 bool) parseResult {
	*r = request{postfix311: postfix311}
	if !l.has(0, "request") {
		return parseNotRequest
	}
	switch string(l.attrs[0].value) {
	case "open":
		r.op = opOpen
	case "lookup":
		r.op = opLookup
	case "update":
		r.op = opUpdate
	case "delete":
		r.op = opDelete
	case "sequence":
		r.op = opSequence
	default:
		return parseUnknown
	}
	if !l.has(1, "table") {
		return parseMalformed
	}
	r.table = l.attrs[1].value
	at := 2
	var ok bool
	switch {
	case l.has(at, "instance_flags"):
		r.postfix311 = true
		if r.instanceFlags, ok = parseFlags(l, &at, "instance_flags"); !ok {
			return parseMalformed
		}
		if r.op == opOpen {
			return parseOK
		}
		if r.flags, ok = parseFlags(l, &at, "flags"); !ok {
			return parseMalformed
		}
	default:
		if l.has(at, "flags") {
			r.postfix311 = false
		}
		if r.flags, ok = parseFlags(l, &at, "flags"); !ok {
			return parseMalformed
		}
		if r.op == opOpen {
			r.instanceFlags = r.flags
			return parseOK
		}
	}
	if r.op == opSequence {
		if !l.has(at, "function") {
			return parseMalformed
		}
		function, ok := parseUint(l.attrs[at].value)
		if !ok || function > 1 {
			return parseMalformed
		}
		r.next = function == 1
		return parseOK
	}
	if !l.has(at, "key") {
		return parseMalformed
	}
	r.key = l.attrs[at].value
	if r.op == opUpdate {
		if !l.has(at+1, "value") {
			return parseMalformed
		}
		r.value = l.attrs[at+1].value
	}
	return parseOK
}

// wantsUTF8 reports whether the client leaves it to the server to check that keys and values are UTF-8.
func (r *request) wantsUTF8() bool {
	return r.postfix311 && r.flags&dict.UTF8Active != 0
}

// parseFlags parses attribute *at if it has this name, and increments *at.
func parseFlags(l *attrList, at *int, name string) (dict.Flags, bool) {
	if !l.has(*at, name) {
		return 0, false
	}
	v, ok := parseUint(l.attrs[*at].value)
	*at++
	return dict.Flags(v), ok
}

// appendReply appends the reply to dst. A reply has all its attributes, whatever the status.
func (r *request) appendReply(dst []byte, s status, key, value []byte) []byte {
	dst = appendUint(dst, "status", uint32(s))
	if r.postfix311 || r.op == opOpen {
		dst = appendUint(dst, "flags", uint32(r.replyFlags(s)))
	}
	switch r.op {
	case opLookup:
		dst = appendBytes(dst, "value", value)
	case opSequence:
		dst = appendBytes(appendBytes(dst, "key", key), "value", value)
	}
	return appendEnd(dst)
}

// replyFlags returns the flags of the reply, which replace those that the client has for the table. For an open, the
// caller must have set r.flags.
func (r *request) replyFlags(s status) dict.Flags {
	switch {
	case s == statusDeny || s == statusBad:
		return 0
	case r.op == opUpdate:
		return r.flags | dict.SyncUpdate | dict.DupReplace
	case r.op == opDelete:
		return r.flags | dict.SyncUpdate
	default:
		return r.flags
	}
}

package wire

// This file has the five requests. Each begins with the attributes "request" and "table", and the flags. The rest depends on its type:
//
//	open       nothing
//	lookup     key
//	update     key, value
//	delete     key
//	sequence   function

import (
	"errors"
	"fmt"
	"unicode/utf8"

	"postraft/dict"
)

// An Op is the type of a request. The zero value is that of a request with an unknown name.
type Op uint8

// The five requests of proxymap(8).
const (
	Open Op = iota + 1
	Lookup
	Update
	Delete
	Sequence
)

var opNames = [...]string{"unknown", "open", "lookup", "update", "delete", "sequence"}

// String returns the name that the protocol uses.
func (op Op) String() string {
	return opNames[op]
}

// IsWrite reports whether the request changes a table.
func (op Op) IsWrite() bool {
	return op == Update || op == Delete
}

// A Version selects the attributes of requests and replies.
type Version uint8

// Postfix 3.11 has changed the attributes.
const (
	Before311 Version = iota
	Since311
)

// A Function says which entry a sequence request wants.
type Function uint32

// The functions have the values of DICT_SEQ_FUN_FIRST and DICT_SEQ_FUN_NEXT.
const (
	First Function = 0
	Next  Function = 1
)

// The errors of ParseRequest. proxymap(8) ignores a list that is no request, and replies Bad in the other two cases.
var (
	ErrNotRequest       = errors.New("attribute list without a request")
	ErrUnknownRequest   = errors.New("request with an unknown name")
	ErrMalformedRequest = errors.New("malformed request")
)

// A Request is a request of a client. The slices of a parsed one point into Raw.
type Request struct {
	Op      Op
	Version Version
	Table   []byte // maptype:mapname

	InstanceFlags dict.Flags // with which the client opens the table; before Postfix 3.11, only an open has them
	Flags         dict.Flags // of this request; an open has none

	Key      []byte
	Value    []byte
	Function Function

	Raw []byte // the list from which the request was parsed
}

// ParseRequest parses a complete list, and ignores surplus attributes. After an error, the result is still suitable for Reply.Append. It
// has the assumed version if the list is too damaged to show its own.
func ParseRequest(list []byte, assumed Version) (Request, error) {
	request := Request{Version: assumed, Raw: list}
	s := scanner{rest: list}
	if !s.isAt("request") {
		return request, ErrNotRequest
	}
	op, isKnown := parseOp(s.text("request"))
	if !isKnown {
		return request, ErrUnknownRequest
	}

	request.Op = op
	request.Table = s.text("table")
	request.scanFlags(&s)
	switch op {
	case Lookup, Delete:
		request.Key = s.text("key")
	case Update:
		request.Key = s.text("key")
		request.Value = s.text("value")
	case Sequence:
		request.Function = Function(s.number("function"))
	}
	if s.hasFailed || request.Function > Next {
		return request, fmt.Errorf("%w of type %s", ErrMalformedRequest, op)
	}
	return request, nil
}

func parseOp(name []byte) (op Op, isKnown bool) {
	for op := Open; op <= Sequence; op++ {
		if string(name) == op.String() {
			return op, true
		}
	}
	return 0, false
}

// scanFlags reads the flags, whose names also reveal the version of the client.
func (r *Request) scanFlags(s *scanner) {
	switch {
	case s.isAt("instance_flags"):
		r.Version = Since311
	case s.isAt("flags"):
		r.Version = Before311
	}

	switch {
	case r.Version == Since311:
		r.InstanceFlags = dict.Flags(s.number("instance_flags"))
	case r.Op == Open:
		r.InstanceFlags = dict.Flags(s.number("flags"))
	}
	if r.Op != Open {
		r.Flags = dict.Flags(s.number("flags"))
	}
}

// Append appends the encoded request to dst. It ignores Raw. No field may contain a NUL.
func (r *Request) Append(dst []byte) []byte {
	dst = appendText(dst, "request", []byte(r.Op.String()))
	dst = appendText(dst, "table", r.Table)
	switch {
	case r.Version == Since311:
		dst = appendNumber(dst, "instance_flags", uint32(r.InstanceFlags))
	case r.Op == Open:
		dst = appendNumber(dst, "flags", uint32(r.InstanceFlags))
	}
	if r.Op != Open {
		dst = appendNumber(dst, "flags", uint32(r.Flags))
	}

	switch r.Op {
	case Lookup, Delete:
		dst = appendText(dst, "key", r.Key)
	case Update:
		dst = appendText(dst, "key", r.Key)
		dst = appendText(dst, "value", r.Value)
	case Sequence:
		dst = appendNumber(dst, "function", uint32(r.Function))
	}
	return appendEnd(dst)
}

// WantsUTF8 reports whether the client leaves it to the server to check that keys and values are UTF-8.
func (r *Request) WantsUTF8() bool {
	return r.Version == Since311 && r.Flags&dict.UTF8Active != 0
}

// IsValidText reports whether a key or a value has the encoding that the client wants.
func (r *Request) IsValidText(text []byte) bool {
	return !r.WantsUTF8() || utf8.Valid(text)
}

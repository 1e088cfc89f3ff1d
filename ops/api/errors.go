package api

import (
	"cmp"
	"fmt"

	"postraft/dict"
	"postraft/ops/tables/opresult"
)

// A Subject identifies what an error is about. The Reason says which fields are set.
type Subject struct {
	Table string
	Type  string // a table type
	Token string // a token name
	Index uint64 // a raft index

	Percent int               // the max-removal that an import needs; 0 if it is unknown
	Removed int               // the entries or rules that the import would delete; 0 if it is unknown
	IsEmpty bool              // the import has no entries at all
	Format  *dict.FormatError // has the options that would make a file readable
}

// An Error is a classified error. Its JSON fields are members of an RFC 9457 problem document.
type Error struct {
	Kind Kind `json:"kind"`

	// Text says what went wrong. It never contains advice that presumes a particular front end.
	Text string `json:"detail"`

	// Next is advice for an operator, and may be empty. The console does not show it.
	Next string `json:"next,omitempty"`

	// Summary is the short form of Text and Next.
	Summary Summary `json:"summary,omitzero"`

	// Review is nil unless a change is refused for its problems. Unlike Text, it quotes entries.
	*Review

	// Drift is nil unless an apply is refused for reverting the changes of others. It quotes entries too.
	*opresult.Drift

	Reason  Reason  `json:"-"`
	Subject Subject `json:"-"`
}

// Errorf returns an *Error with a formatted text.
func Errorf(kind Kind, format string, args ...any) *Error {
	return &Error{Kind: kind, Text: fmt.Sprintf(format, args...)}
}

// Errorf returns an *Error with this reason, the kind of the reason, and a formatted text.
func (r Reason) Errorf(format string, args ...any) *Error {
	return Errorf(r.spec().kind, format, args...).Because(r)
}

// HTTPStatus returns the status of a request that fails with e.
func (e *Error) HTTPStatus() int {
	return cmp.Or(e.Reason.spec().httpStatus, e.Kind.HTTPStatus())
}

// Error returns the text, followed by the advice if there is any.
func (e *Error) Error() string {
	if e.Next == "" {
		return e.Text
	}
	return e.Text + "; " + e.Next
}

// Advise returns a copy of e with advice for an operator. Code that also serves the console uses
// Because instead.
func (e *Error) Advise(format string, args ...any) *Error {
	advised := *e
	advised.Next = fmt.Sprintf(format, args...)
	advised.Summary.Hint = advised.Next
	return &advised
}

// AdviseUnchanged is Advise for a refused change. Next then begins by saying that nothing was changed.
func (e *Error) AdviseUnchanged(format string, args ...any) *Error {
	advised := e.Advise(format, args...)
	advised.Next = nothingChanged + "; " + advised.Next
	return advised
}

// WithCause returns a copy of e with a formatted Summary.Cause.
func (e *Error) WithCause(format string, args ...any) *Error {
	summarized := *e
	summarized.Summary.Cause = fmt.Sprintf(format, args...)
	return &summarized
}

// Because returns a copy of e with the given reason. The copy keeps the kind of e, even if the reason usually has another.
func (e *Error) Because(reason Reason) *Error {
	explained := *e
	explained.Reason = reason
	return &explained
}

// About returns a copy of e with the given subject.
func (e *Error) About(subject Subject) *Error {
	explained := *e
	explained.Subject = subject
	return &explained
}

package client

import (
	"cmp"
	"context"
	"io"
	"math"
	"net/url"
	"strconv"
	"sync"

	"postraft/dict/budget"
	"postraft/ops/api"
	"postraft/ops/host/hostmemory"
)

// heapPercent is the share of this host's memory that a program may fill while it parses an input.
const heapPercent = 80

// An InputLimit refuses one input as soon as it is too large. A program that reads its input before it sends it would otherwise
// run out of memory before the agent could object.
//
// A parser describes a failed read in its own words, so the caller should check Err before the parser's error.
// An InputLimit is not safe for concurrent use.
type InputLimit struct {
	bound  func() inputBound // called only for an input of more than api.MinInputLimit
	memory *budget.Reservation
	err    error
}

// An inputBound is the largest size of an input, and what to do if that is too small.
type inputBound struct {
	bytes  int64
	origin string
	remedy string
}

// NewInputLimit returns the limit for one upload to the agent. It asks the agent within ctx, and only if the input turns out to be
// large. If the agent states no limit, that of this host applies.
func (c *Client) NewInputLimit(ctx context.Context) *InputLimit {
	return newInputLimit(func() inputBound {
		// The request that sends the input reports why the agent does not answer.
		header, _ := c.fetchHeader(ctx, request{path: apiPath("tables"), query: url.Values{"local": {""}}})
		bytes, err := strconv.ParseInt(header.Get(api.InputLimitHeader), 10, 64)
		if err != nil {
			return hostBound()
		}
		return inputBound{bytes: bytes, origin: "which follows from max_table_bytes", remedy: "raise max_table_bytes"}
	})
}

// NewHostInputLimit returns the limit for an input that no agent receives. That is half of this host's memory.
func NewHostInputLimit() *InputLimit {
	return newInputLimit(hostBound)
}

func hostBound() inputBound {
	return inputBound{bytes: hostmemory.InputLimit(), origin: "which is half of this host's memory", remedy: "use a host with more memory"}
}

func newInputLimit(bound func() inputBound) *InputLimit {
	limit := &InputLimit{bound: sync.OnceValue(bound)}
	heap := cmp.Or(hostmemory.Limit("/")/100*heapPercent, math.MaxInt64)
	limit.memory = budget.New(budget.Config{Limit: heap, CheckInput: limit.checkParsed}).NewReservation("")
	return limit
}

// Check returns an error if an input of this many bytes is too large.
func (l *InputLimit) Check(bytes int64) error {
	return l.check(bytes, "the input is larger than")
}

// checkParsed is Check for the memory of what has been parsed. Compiled rules take many times the size of their text.
func (l *InputLimit) checkParsed(bytes int64) error {
	return l.check(bytes, "the entries or compiled rules of the input would take more memory than")
}

// check refuses a size above the limit. complaint is the part of the message that precedes "the limit".
func (l *InputLimit) check(bytes int64, complaint string) error {
	if bytes <= api.MinInputLimit || bytes <= l.bound().bytes {
		return nil
	}
	bound := l.bound()
	l.err = api.ReasonMemoryBudget.Errorf("%s the limit of %s, %s", complaint, budget.FormatSize(bound.bytes), bound.origin).
		AdviseUnchanged("check what has produced the input, or %s", bound.remedy)
	return l.err
}

// Reader returns a reader that fails once source has delivered too many bytes.
func (l *InputLimit) Reader(source io.Reader) io.Reader {
	return &limitedReader{source: source, limit: l}
}

// Memory returns the reservation for the parser of the input. It applies the limit to the parsed entries, as the agent does.
func (l *InputLimit) Memory() *budget.Reservation {
	return l.memory
}

// Err returns the refusal of the input, or nil if there has been none.
func (l *InputLimit) Err() error {
	if l.err != nil {
		return l.err
	}
	if err := l.memory.Err(); err != nil {
		return api.ReasonMemoryBudget.Errorf("the input does not fit into this host's memory").
			AdviseUnchanged("check what has produced the input, or use a host with more memory")
	}
	return nil
}

type limitedReader struct {
	source io.Reader
	limit  *InputLimit
	bytes  int64 // read so far
}

// Read implements io.Reader.
func (r *limitedReader) Read(p []byte) (int, error) {
	n, err := r.source.Read(p)
	r.bytes += int64(n)
	if refusal := r.limit.Check(r.bytes); refusal != nil {
		return 0, refusal
	}
	return n, err
}

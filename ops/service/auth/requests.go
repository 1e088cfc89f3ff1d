package auth

import (
	"sync"
	"time"

	"postraft/dict/budget"
	"postraft/ops/api"
)

// A RequestKind says how long a request occupies its connection.
type RequestKind int

// The kinds of requests.
const (
	Ordinary RequestKind = iota // ends by itself
	Stream                      // a watch or a feed, which the client ends
)

// RequestLimits bound the requests of token holders that are in progress at the same time.
type RequestLimits struct {
	StreamsPerToken  int
	RequestsPerToken int // without its streams
	Streams          int // of all tokens
	Requests         int // of all tokens, with the streams
}

// DefaultRequestLimits suit the 512 connections of the API. Streams leave room for ordinary requests, one token leaves room for
// the others, and all of them leave connections on which a refusal can be sent.
func DefaultRequestLimits() RequestLimits {
	return RequestLimits{
		StreamsPerToken:  128,
		RequestsPerToken: 256,
		Streams:          384,
		Requests:         480,
	}
}

// A RequestCounter enforces RequestLimits. It is safe for concurrent use.
type RequestCounter struct {
	limits RequestLimits

	mu      sync.Mutex // guards the fields below
	byToken map[tokenRequests]int
	byKind  map[RequestKind]int
	refusal budget.Refusal // the most recent one
}

// tokenRequests identifies the requests of one kind that one token makes.
type tokenRequests struct {
	token string
	kind  RequestKind
}

// NewRequestCounter returns a counter. The zero limits mean DefaultRequestLimits.
func NewRequestCounter(limits RequestLimits) *RequestCounter {
	if limits == (RequestLimits{}) {
		limits = DefaultRequestLimits()
	}
	return &RequestCounter{
		limits:  limits,
		byToken: map[tokenRequests]int{},
		byKind:  map[RequestKind]int{},
	}
}

// Begin counts a request toward the limits, which do not apply to operators. The caller must call end when the reply has been sent. A
// refusal has the reason api.ReasonTooManyRequests.
func (c *RequestCounter) Begin(caller Caller, kind RequestKind) (end func(), err error) {
	if caller.kind != tokenHolder {
		return func() {}, nil
	}
	requests := tokenRequests{token: caller.Name(), kind: kind}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.checkLocked(requests); err != nil {
		c.refusal = budget.Refusal{
			Time:  time.Now(),
			Owner: requests.token,
			Err:   err,
		}
		return nil, err
	}
	c.byToken[requests]++
	c.byKind[kind]++
	return func() { c.end(requests) }, nil
}

func (c *RequestCounter) checkLocked(requests tokenRequests) error {
	own := c.byToken[requests]
	switch {
	case requests.kind == Stream && own >= c.limits.StreamsPerToken:
		return tooMany("one token may have at most %d streams open on a relay", c.limits.StreamsPerToken)
	case requests.kind == Stream && c.byKind[Stream] >= c.limits.Streams:
		return tooMany("all tokens together may have at most %d streams open on a relay", c.limits.Streams)
	case requests.kind == Ordinary && own >= c.limits.RequestsPerToken:
		return tooMany("one token may have at most %d requests in progress on a relay", c.limits.RequestsPerToken)
	case c.byKind[Stream]+c.byKind[Ordinary] >= c.limits.Requests:
		return tooMany("all tokens together may have at most %d requests in progress on a relay", c.limits.Requests)
	default:
		return nil
	}
}

func (c *RequestCounter) end(requests tokenRequests) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.byKind[requests.kind]--
	c.byToken[requests]--
	if c.byToken[requests] == 0 {
		delete(c.byToken, requests)
	}
}

// LastRefusal returns the most recent refusal.
func (c *RequestCounter) LastRefusal() budget.Refusal {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.refusal
}

func tooMany(format string, limit int) error {
	return api.ReasonTooManyRequests.Errorf(format, limit)
}

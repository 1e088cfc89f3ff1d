package service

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

// A requestCounter enforces RequestLimits. It is safe for concurrent use.
type requestCounter struct {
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

func newRequestCounter(limits RequestLimits) *requestCounter {
	if limits == (RequestLimits{}) {
		limits = DefaultRequestLimits()
	}
	return &requestCounter{
		limits:  limits,
		byToken: map[tokenRequests]int{},
		byKind:  map[RequestKind]int{},
	}
}

// BeginRequest counts a request toward the RequestLimits, which do not apply to operators. The caller must call end when the
// reply has been sent. A refusal has the reason api.ReasonTooManyRequests.
func (s *Session) BeginRequest(kind RequestKind) (end func(), err error) {
	if err := s.Require(Authenticated, ""); err != nil {
		return nil, err
	}
	token, ok := s.caller.Token()
	if !ok {
		return func() {}, nil
	}
	counter := s.service.requests
	requests := tokenRequests{token: token.Name, kind: kind}
	if err := counter.begin(requests); err != nil {
		return nil, err
	}
	return func() { counter.end(requests) }, nil
}

func (c *requestCounter) begin(requests tokenRequests) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.checkLocked(requests); err != nil {
		c.refusal = budget.Refusal{
			Time:  time.Now(),
			Owner: requests.token,
			Err:   err,
		}
		return err
	}
	c.byToken[requests]++
	c.byKind[requests.kind]++
	return nil
}

func (c *requestCounter) checkLocked(requests tokenRequests) error {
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

func (c *requestCounter) end(requests tokenRequests) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.byKind[requests.kind]--
	c.byToken[requests]--
	if c.byToken[requests] == 0 {
		delete(c.byToken, requests)
	}
}

func (c *requestCounter) lastRefusal() budget.Refusal {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.refusal
}

func tooMany(format string, limit int) error {
	return api.Errorf(api.Retry, format, limit).Because(api.ReasonTooManyRequests)
}

package service

import (
	"time"

	"postraft/ops/api"
)

type callerKind int

const (
	anonymous   callerKind = iota // has no rights
	operator                      // root or the agent's user on this host; has all rights
	job                           // a task of the agent itself; has all rights
	tokenHolder                   // has the rights of its token
)

// A Caller is whoever asks for an operation. The zero value is anonymous and has no rights.
type Caller struct {
	kind  callerKind
	token api.Token // of a tokenHolder
	hash  []byte    // of that token; tells it from a later token with the same name
}

// Operator returns the caller for a local user whose identity the server has verified.
func Operator() Caller {
	return Caller{kind: operator}
}

// Job returns the caller for a background task of the agent.
func Job() Caller {
	return Caller{kind: job}
}

// Token returns the caller's token, without its hash. ok is false for callers that have none.
func (c Caller) Token() (token api.Token, ok bool) {
	return c.token, c.kind == tokenHolder
}

// IsAnonymous reports whether the caller has not authenticated.
func (c Caller) IsAnonymous() bool {
	return c.kind == anonymous
}

// hasAllRights reports whether the caller is an operator or a job.
func (c Caller) hasAllRights() bool {
	return c.kind == operator || c.kind == job
}

// hasDomains reports whether the caller is restricted to the keys of some domains.
func (c Caller) hasDomains() bool {
	return len(c.token.Domains) > 0
}

// isRestricted reports whether the caller is restricted to some tables or domains.
func (c Caller) isRestricted() bool {
	return len(c.token.Tables) > 0 || c.hasDomains()
}

// formatTime formats a time for an error message.
func formatTime(t time.Time) string {
	return t.UTC().Format(time.RFC3339)
}

package auth

import (
	"bytes"
	"slices"
	"time"

	"postraft/dict"
	"postraft/dict/mailaddr"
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
	user  string    // login name of an operator; may be empty

	session   SessionID // of a tokenHolder who has logged in
	isProxied bool      // a reverse proxy has authenticated the tokenHolder
}

// Operator returns the caller for a local user whose identity the server has verified.
func Operator() Caller {
	return Caller{kind: operator}
}

// OperatorNamed is Operator for a person with a login name, which the history records.
func OperatorNamed(user string) Caller {
	return Caller{kind: operator, user: user}
}

// User returns the login name of an operator, or "" if it is unknown.
func (c Caller) User() string {
	return c.user
}

// Job returns the caller for a background task of the agent.
func Job() Caller {
	return Caller{kind: job}
}

// JobNamed is Job for a task whose changes the history attributes to an author.
func JobNamed(author string) Caller {
	return Caller{kind: job, user: author}
}

// Holder returns the caller for a token that the server has verified.
func Holder(token api.Token) Caller {
	return Caller{kind: tokenHolder, token: token}
}

// Name returns the name of the caller's token, or "" if it has none.
func (c Caller) Name() string {
	return c.token.Name
}

// Domains returns the domains to which the caller is restricted, if any.
func (c Caller) Domains() []string {
	return c.token.Domains
}

// IsJob reports whether the caller is a task of the agent, so that nobody sees its replies.
func (c Caller) IsJob() bool {
	return c.kind == job
}

// Token returns the caller's token, without its hash. ok is false for callers that have none.
func (c Caller) Token() (token api.Token, ok bool) {
	return c.token, c.kind == tokenHolder
}

// IsProxied reports whether the caller has logged in at a reverse proxy, and so has no session here.
func (c Caller) IsProxied() bool {
	return c.isProxied
}

// IsAnonymous reports whether the caller has not authenticated.
func (c Caller) IsAnonymous() bool {
	return c.kind == anonymous
}

// HasAllRights reports whether the caller is an operator or a job.
func (c Caller) HasAllRights() bool {
	return c.kind == operator || c.kind == job
}

// HasDomains reports whether the caller is restricted to the keys of some domains.
func (c Caller) HasDomains() bool {
	return len(c.token.Domains) > 0
}

// IsRestricted reports whether the caller is restricted to some tables or domains.
func (c Caller) IsRestricted() bool {
	return len(c.token.Tables) > 0 || c.HasDomains()
}

func formatTime(t time.Time) string {
	return t.UTC().Format(time.RFC3339)
}

// IsForeignAddress reports whether the caller is restricted to domains, and the address is in none of them.
func (c Caller) IsForeignAddress(address string) bool {
	if !c.HasDomains() {
		return false
	}
	// A local part such as user%elsewhere may route the message to another domain.
	localPart, domain := mailaddr.Split(dict.Fold([]byte(address)))
	if bytes.ContainsAny(localPart, `@%!"(<,;:\ `) {
		return true
	}
	return !slices.ContainsFunc(c.token.Domains, func(own string) bool { return bytes.Equal(dict.Fold([]byte(own)), domain) })
}

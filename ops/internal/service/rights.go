package service

import (
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// This file makes all decisions about who may do what. Its errors are logged, so they never name a
// key.

// A Right is a permission that an operation requires.
type Right int

// The rights. The zero value is the most restrictive, so that an operation that names no right is
// closed to all tokens.
const (
	OperatorOnly   Right = iota // the cluster, snapshots, sources, and tables as a whole
	Authenticated               // any valid token; the operation filters its result
	ReadTable                   // read one table, or the caller's part of it
	WriteTable                  // change one table, or the caller's part of it
	WriteSomething              // change anything at all; the operation checks the tables
	ManageTokens                // list, create and revoke tokens
)

// Require returns an error unless the caller has a right. table is only used for ReadTable and
// WriteTable.
//
// Every operation checks its own rights. A front end may call Require in addition, to reject a request
// before it has received the body.
func (s *Session) Require(right Right, table string) error {
	if s.caller.hasAllRights() {
		return nil
	}
	token, ok := s.caller.Token()
	if !ok {
		return errTokenMissing
	}

	switch right {
	case Authenticated:
		return nil
	case ReadTable:
		return s.requireRead(table)
	case WriteTable:
		return s.requireWrite(table)
	case WriteSomething:
		return s.requireWriter()
	case ManageTokens:
		if token.Admin {
			return nil
		}
		return denied("the token %s may not manage tokens", token.Name).Because(api.ReasonAdminOnly)
	default:
		return denied("this operation is not available with a token").Because(api.ReasonOperatorOnly)
	}
}

func (s *Session) requireRead(table string) error {
	if !s.canSeeTable(table) {
		return denied("the token %s has no access to table %s", s.caller.token.Name, table)
	}
	return nil
}

func (s *Session) requireWrite(table string) error {
	if err := s.requireRead(table); err != nil {
		return err
	}
	if err := s.requireWriter(); err != nil {
		return err
	}
	if s.caller.hasDomains() && s.node.SettingsOf(table).MaxEntries > 0 {
		return denied("table %s has max-entries, so the token %s could evict keys of other domains", table, s.caller.token.Name)
	}
	return nil
}

// requireWriter returns an error unless the caller may change anything at all.
func (s *Session) requireWriter() error {
	if err := s.Require(Authenticated, ""); err != nil {
		return err
	}
	if !s.caller.hasAllRights() && !s.caller.token.Write {
		return denied("the token %s is read-only", s.caller.token.Name)
	}
	return nil
}

// RequireKey returns an error unless the caller may read a key of a table. The key need not be folded.
func (s *Session) RequireKey(table string, key []byte) error {
	if err := s.Require(ReadTable, table); err != nil {
		return err
	}
	if !s.canSeeKey(table, key) {
		return s.otherDomainError()
	}
	return nil
}

// requireReadable returns an error unless all names are valid and the caller may read those tables.
func (s *Session) requireReadable(names ...string) error {
	if err := s.Require(Authenticated, ""); err != nil {
		return err
	}
	for _, name := range names {
		if err := dict.CheckTableName(name); err != nil {
			return err
		}
		if err := s.Require(ReadTable, name); err != nil {
			return err
		}
	}
	return nil
}

// canSeeTable reports whether the caller may read a table, or a part of it.
func (s *Session) canSeeTable(table string) bool {
	if s.caller.hasAllRights() {
		return true
	}
	token, ok := s.caller.Token()
	if !ok || table == dict.TokenTable {
		return false
	}
	// The rules of a pattern table belong to no domain.
	if s.caller.hasDomains() && dict.IsPattern(s.node.TypeOf(table, "")) {
		return false
	}
	return len(token.Tables) == 0 || slices.Contains(token.Tables, table)
}

// canSeeKey reports whether the caller may read a key of a table. The key need not be folded.
func (s *Session) canSeeKey(table string, key []byte) bool {
	if !s.canSeeTable(table) {
		return false
	}
	if !s.caller.hasDomains() {
		return true
	}
	return tables.InDomains(s.caller.token.Domains, key, s.node.SettingsOf(table).NoUTF8)
}

// otherDomainError returns the error for a key outside the caller's domains.
func (s *Session) otherDomainError() error {
	token := s.caller.token
	return denied("the token %s is restricted to keys of %s", token.Name, strings.Join(token.Domains, ", "))
}

// requireCovered returns an error if a token has a right that the caller lacks. Callers may only
// manage tokens that they cover.
func (s *Session) requireCovered(other api.Token) error {
	if s.caller.hasAllRights() {
		return nil
	}
	own := s.caller.token
	var limit string
	switch {
	case other.Write && !own.Write:
		limit = "is read-only"
	case !isWithin(other.Tables, own.Tables):
		limit = "is restricted to the tables " + strings.Join(own.Tables, ", ")
	case !isWithin(other.Domains, own.Domains):
		limit = "is restricted to the domains " + strings.Join(own.Domains, ", ")
	default:
		return nil
	}
	return denied("the token %s %s; the new token needs that restriction too", own.Name, limit)
}

// isWithin reports whether a token's list of tables or domains is at least as restrictive as another.
// An empty list allows everything.
func isWithin(list, allowed []string) bool {
	if len(allowed) == 0 {
		return true
	}
	if len(list) == 0 {
		return false
	}
	for _, item := range list {
		if !slices.Contains(allowed, item) {
			return false
		}
	}
	return true
}

func denied(format string, args ...any) *api.Error {
	return api.Errorf(api.Denied, format, args...)
}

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

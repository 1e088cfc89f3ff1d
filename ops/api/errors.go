package api

import (
	"fmt"

	"postraft/dict"
	"postraft/ops/tables"
)

// A Kind groups errors by what the caller can do about them. It determines the HTTP status and the
// exit code of a command.
type Kind string

// The kinds of errors. Their values are part of the API.
const (
	NotFound       Kind = "not_found"       // there is no such member, table, entry or token
	NoTable        Kind = "no_table"        // a key was requested from a table that does not exist
	Exists         Kind = "exists"          // the table or token already exists
	Usage          Kind = "usage"           // the request is malformed
	Refused        Kind = "refused"         // the state of the cluster does not allow the request
	BadData        Kind = "bad_data"        // a source text, snapshot, key or value is invalid
	NoAgent        Kind = "no_agent"        // the agent cannot be reached
	Retry          Kind = "retry"           // the request may succeed later; nothing was changed
	Full           Kind = "full"            // the memory limit is reached; nothing was changed
	UnknownOutcome Kind = "unknown_outcome" // the change may or may not have been made
	Denied         Kind = "denied"          // the user or token lacks the permission
	NoToken        Kind = "no_token"        // the token is missing, wrong, expired or revoked
	Changed        Kind = "changed"         // a precondition does not hold; nothing was changed
	Config         Kind = "config"          // the configuration must be corrected
	Internal       Kind = "internal"        // a bug
)

// A Reason identifies a specific failure within a Kind. Front ends choose their advice by it.
type Reason int

// The reasons. They are not sent to clients, so their values may change.
const (
	ReasonNone Reason = iota

	ReasonUnavailable    // the node cannot serve the request at the moment
	ReasonUploadTimeout  // the body of the request stalled
	ReasonFilePermission // a local file cannot be accessed
	ReasonJoinFailed     // no member at the given addresses has accepted the node
	ReasonUnknownMember
	ReasonUnknownTable

	ReasonMemoryBudget    // the node has no memory for the request
	ReasonTooManyRequests // the token or the node has too many requests in progress

	ReasonOperatorOnly // no token allows the request
	ReasonAdminOnly    // the request needs a token with Admin
	ReasonManagerOnly  // the request needs a token with Manage
	ReasonInvalidToken // the token is missing, wrong, expired or revoked
	ReasonUnknownToken // the token to revoke does not exist
	ReasonTokenExists  // Subject.Token is taken
	ReasonTokenTable   // the table of tokens cannot be edited like this

	ReasonAffectsOthers // the change of a token with domains would affect other domains or the relay

	ReasonModified        // the entry or table was modified since the caller read it
	ReasonConditionFailed // the condition of a change in a batch does not hold
	ReasonUndoConflict    // an entry was modified again after the change to undo
	ReasonHistoryTooShort // the history does not reach back far enough
	ReasonNewestEvicted   // the newest change of a key may be evicted; Subject.Index is the newest left
	ReasonResultEvicted   // only a restore of Subject.Table at Subject.Index can revert the change
	ReasonNoSuchChange    // the history of a key in Subject.Table lacks the change
	ReasonUndoCreate      // the change to undo created Subject.Table
	ReasonUndoRename      // the change to undo renamed a table
	ReasonUndoRestore     // the change Subject.Index restored several tables

	ReasonPatternTable   // single entries of a pattern table cannot be changed
	ReasonSourceOwned    // Subject.Table is synchronized from a source
	ReasonFileOwned      // Subject.Table is imported from a watched file
	ReasonInvalidText    // a source text has errors
	ReasonFileFormat     // a file cannot be read without one of the options in Subject.Format
	ReasonBadSnapshot    // a snapshot file is damaged
	ReasonLooksLikeRules // the keys look like rules for a table of Subject.Type
	ReasonEmptyEntries   // an import adds empty keys or values
	ReasonEmptyText      // an import would create Subject.Table from an empty text
	ReasonRemovalLimit   // an import exceeds the max-removal of Subject.Table
	ReasonChangeLimit    // an import exceeds the caller's own max-change
	ReasonEmptyAlias     // a replacement would leave an alias without recipients
	ReasonUpgradeNeeded  // some nodes are too old for the change
	ReasonProblems       // the change would break mail, and the policy of Subject.Table is to refuse that
	ReasonDrift          // the files of an apply conflict with the changes of others

	// These say how to check a command whose outcome is unknown.
	ReasonJoinUnconfirmed
	ReasonLeaveUnconfirmed
	ReasonMembersUnconfirmed // a removal or a transfer of the leadership
	ReasonTokensUnconfirmed

	// These say why an agent is not running.
	ReasonAgentFailed  // it has exited with the error that the text quotes
	ReasonNodeConflict // another agent has the same node name or node ID
	ReasonNodeLeft     // its node has left the cluster, or was removed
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
	*tables.Drift

	Reason  Reason  `json:"-"`
	Subject Subject `json:"-"`
}

// Errorf returns an *Error with a formatted text.
func Errorf(kind Kind, format string, args ...any) *Error {
	return &Error{Kind: kind, Text: fmt.Sprintf(format, args...)}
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

// Because returns a copy of e with the given reason.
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

package fallbacks

import (
	"context"
	"time"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/fsm"
	"postraft/ops/source"
	"postraft/ops/source/dbsettings"
	"postraft/proxy"
)

// Parts are the parts of the agent that a Keeper calls. All are required, and must be safe for concurrent use.
type Parts struct {
	Relay   Relay
	Node    Node
	Logins  Logins
	Readers Readers
	Proxy   Proxy
	Rules   Rules
}

// A Relay knows the SQL and LDAP tables of this host.
type Relay interface {
	// FallbackSources returns the sources that fill fallback copies, by raft table.
	FallbackSources() map[string]source.Source

	// MigratedSources returns the sources whose originals Postfix should use, by raft table. Each must have a Store.
	MigratedSources() map[string]source.Source

	// RejectedSource returns a source as Postfix's file now defines it, if the agent has not accepted that edit.
	RejectedSource(raftTable string) (edited source.Source, exists bool)

	// IsEmptied reports whether a source has lost its rows, as during a restore. Keeper.Refresh must be called when that changes.
	IsEmptied(raftTable string) bool

	// HasMirror reports whether this host also writes a raft table to a file for Postfix.
	HasMirror(raftTable string) bool

	// SaveOriginals is called when the originals have changed.
	SaveOriginals(fallback.Originals)
}

// A Node has the raft tables.
type Node interface {
	FSM() *fsm.FSM

	// BanClock returns the clock by which lookups ignore an overdue ban.
	BanClock() dict.Clock

	// State returns one version of the raft tables, or an error if the named one must not answer now.
	State(raftTable string) (fallback.Tables, error)
}

// Logins knows the hosts, the account and the password in each of Postfix's files. Its methods must not block.
type Logins interface {
	// RefusedSince reports whether the server refuses the login in the file for a raft table to some agent, and when that became known.
	RefusedSince(raftTable string) (since time.Time, isRefused bool)

	// LastAttempt says when and why an agent has last tried that login, if it is refused.
	LastAttempt(raftTable string) dbsettings.Attempt

	// IsPasswordUntested reports whether the password in that file is new, and its first test has not ended.
	IsPasswordUntested(raftTable string) bool

	// TablesWithSameLogin returns a raft table, and all others whose files have the same login.
	TablesWithSameLogin(raftTable string) []string
}

// Readers reaches the reader of each raft table.
type Readers interface {
	// ReportToReader passes on keys whose answers are wrong, and returns the number of syncs that the reader has made.
	ReportToReader(ctx context.Context, raftTable string, keys []string) (syncs uint64, err error)

	// WithholdAnswers makes a copy give no answer for some keys on all relays, until its next sync.
	WithholdAnswers(ctx context.Context, raftTable string, keys []string) error

	// IsReaderFailing reports whether the reader cannot read its server. It must not block.
	IsReaderFailing(raftTable string) bool

	// IsLoginRefused reports whether that is because the server refuses its login. It must not block.
	IsLoginRefused(raftTable string) bool
}

// A Proxy is the server that answers Postfix.
type Proxy interface {
	// UseOf says how Postfix's lookups in the SQL or LDAP table of a copy have fared.
	UseOf(fallback.Copy) proxy.CopyUse

	// Predict says whether the server would defer a lookup during an outage.
	Predict(proxy.SimulatedLookup, proxy.TargetFinder) proxy.Prediction
}

// Rules knows which misses make Postfix reject a recipient.
type Rules interface {
	// Rule returns the rule for a Postfix instance, or nil if it is not known.
	Rule(instance string) *stale.Rule
}

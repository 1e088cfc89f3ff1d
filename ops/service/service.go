// Package service is the core of the agent: rights, writes, reads, members and snapshots. The HTTP API,
// the features and the background jobs are layers on top of it. It imports none of them, and knows
// nothing about HTTP, HTML or command-line flags.
//
// Operations are methods of a Session, which binds the Service to one Caller. Each method checks the
// caller's rights itself, so a front end cannot forget to. The zero Caller has no rights.
//
// # The write path
//
// Every change of a table goes through Session.Submit:
//
//	Operation ─> authorize ─> validate ─> plan ─> guards ─> conditional commit ─> advisers ─> Result
//
// A dry run is the same call without the commit. To add a rule for all changes, add a function to
// the list in guards.go. A feature that has something to say about a change supplies an Adviser.
//
// # Errors
//
// Errors can be classified with api.Classify. They carry no advice; each front end adds its own.
package service

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"postraft/cluster"
	"postraft/cluster/board"
	"postraft/dict/budget"
	"postraft/ops/api"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// Sources manages the tables that are synchronized from external sources. Its methods are called
// concurrently.
type Sources interface {
	// SourceOf returns the source of a table, as configured on any node.
	SourceOf(table string) (source api.SourceState, ok bool)

	// Sync synchronizes a table now, and adds the number of rows read to rows as it goes.
	Sync(ctx context.Context, s *Service, table string, opts tables.ImportOptions, rows *atomic.Int64) (Result, error)

	// Forget ends a source that no node defines any more. The table keeps its entries.
	Forget(table string) error

	// Registered returns the source of each table that has one, whether or not a node still defines it.
	Registered() map[string]string

	// Remember registers the source that a restored table had, unless the cluster knows better. It reports whether it has done so. The
	// table is then stale until a node defines a source for it, or until Forget.
	Remember(table, source string) bool

	// WouldRemember is the dry run of Remember.
	WouldRemember(table, source string) bool

	// AskStates returns the state of all sources in the cluster.
	AskStates(ctx context.Context) []api.SourceState

	// Problems returns the current faults of all sources in the cluster, without blocking. A message may quote entries of its table.
	Problems() api.Problems
}

// Config is the configuration of a Service. Node and Sources are required.
type Config struct {
	Node    *cluster.Node
	Sources Sources
	Logger  *slog.Logger

	// Relays tells the guards what Postfix uses the tables for. Nil means that no node has Postfix.
	Relays Relays

	// Advisers are those of the features, in the order in which they report.
	Advisers []NewAdviser

	// Status returns the status of the whole agent, and must not block. Nil reports only the node.
	Status func() api.Status

	// Configuration is the settings of the agent. It may be nil.
	Configuration Configuration

	// Budget limits the memory of all operations; see NewBudget. Nil means no limit.
	Budget *budget.Budget

	// RequestLimits bound the parallel requests of tokens. The zero value means DefaultRequestLimits.
	RequestLimits auth.RequestLimits

	// Board has what the nodes publish about themselves. With nil, the service knows only this host.
	Board *board.Board

	// StaleTable reports whether a table may lack recent changes. With nil, none counts as stale.
	StaleTable func(table string) (state api.StaleTable, isStale bool)

	// RestartsSMTPServers reports whether smtpd(8) on this host restarts when a table gains a domain. With nil, it never does.
	RestartsSMTPServers func(table string) bool

	// WatchedFiles returns the files that any node imports into tables. With nil, those in the leader's last report count.
	WatchedFiles func() []cluster.WatchedFile

	// IsFileMissingOrRefused reports whether the watched file of a table cannot be imported until somebody acts. Nil means that none is.
	IsFileMissingOrRefused func(table string) bool
}

// A Service provides the operations of one node. It is safe for concurrent use.
type Service struct {
	config    Config // with the defaults in place of nil
	node      tables.Node
	guards    []guard
	requests  *auth.RequestCounter
	started   time.Time
	tokenUses tokenUses

	logoutsMu sync.Mutex // guards the update of this node's record of logouts on the board
}

// New returns a Service. It starts no goroutines and needs no closing.
func New(config Config) *Service {
	node := tables.Node{Node: config.Node}
	config.Logger = cmp.Or(config.Logger, slog.New(slog.DiscardHandler))
	if config.Status == nil {
		config.Status = func() api.Status { return api.NewStatus(node) }
	}
	if config.WatchedFiles == nil {
		config.WatchedFiles = config.Node.WatchedFiles
	}
	if config.IsFileMissingOrRefused == nil {
		config.IsFileMissingOrRefused = func(string) bool { return false }
	}
	if config.Relays == nil {
		config.Relays = noRelays{}
	}
	if config.Board == nil {
		config.Board = board.Open(config.Node, "", config.Logger)
	}
	return &Service{
		config:   config,
		node:     node,
		guards:   standardGuards(),
		requests: auth.NewRequestCounter(config.RequestLimits),
		started:  time.Now(),
	}
}

// Node returns the node, for background jobs that read tables directly.
func (s *Service) Node() tables.Node {
	return s.node
}

// A Session performs operations on behalf of one caller. It is cheap, needs no closing, and is safe
// for concurrent use.
type Session struct {
	service *Service
	rights  auth.Rights

	// node is restricted to the caller's domains, and records the caller's name in the history.
	node tables.Node

	replyIndex *atomic.Uint64 // of the latest Submit; copies of the session share it
}

// Session returns a session for a caller.
func (s *Service) Session(caller auth.Caller) *Session {
	usage := s.lazyUsage()
	rights := s.rightsOf(caller, usage)
	node := tables.Node{
		Node:    s.node.Node,
		Token:   caller.Name(),
		User:    caller.User(),
		Domains: caller.Domains(),
	}
	if rights.HasTokenForAllTables() {
		// The history of a name keeps the passwords of a dropped table, even when an ordinary table has taken that name.
		node.HiddenUntil = func(table string) uint64 { return usage().PasswordMark(table).DroppedAt }
	}
	return &Session{
		service:    s,
		rights:     rights,
		node:       node,
		replyIndex: new(atomic.Uint64),
	}
}

// Caller returns the caller of the session.
func (s *Session) Caller() auth.Caller {
	return s.rights.Caller
}

// Rights returns what the caller may see and do.
func (s *Session) Rights() auth.Rights {
	return s.rights
}

// Node returns the node, for a feature that reads more than the methods of a Session offer. The feature must then check Rights itself.
func (s *Session) Node() tables.Node {
	return s.node
}

// Unrestricted returns an operator's session, for a feature that must look beyond the caller's domains to warn about a change.
func (s *Session) Unrestricted() *Session {
	return s.service.Session(auth.Operator())
}

// Now returns the time on which the voters agree. A node that has just started knows it only after Barrier or WaitForTime.
func (s *Session) Now() time.Time {
	return s.node.Now()
}

// WaitForTime returns once Now is the agreed time.
func (s *Session) WaitForTime(ctx context.Context) error {
	if err := s.Require(auth.Authenticated, ""); err != nil {
		return err
	}
	return s.node.WaitForTime(ctx)
}

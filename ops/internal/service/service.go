// Package service implements every operation that a caller can perform on the agent, together with
// its authorization. The HTTP API, the API of earlier versions, the console and the background jobs
// are all thin layers on top of it. It knows nothing about HTTP, HTML or command-line flags.
//
// Operations are methods of a Session, which binds the Service to one Caller. Each method checks the
// caller's rights itself, so a front end cannot forget to. The zero Caller has no rights.
//
// # The write path
//
// Every change of a table goes through Session.Submit:
//
//	Operation ─> authorize ─> validate ─> plan ─> guards ─> conditional commit ─> Result
//
// A dry run is the same call without the commit. To add a rule for all changes, add a function to
// the list in guards.go.
//
// # Errors
//
// Errors can be classified with api.Classify. They carry no advice; each front end adds its own.
package service

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"postraft/cluster"
	"postraft/dict/budget"
	"postraft/ops/api"
	"postraft/ops/internal/postfix"
	"postraft/ops/tables"
)

// Sources manages the tables that are synchronized from external sources. Its methods are called
// concurrently.
type Sources interface {
	// SourceOf returns the source of a table, as configured on any node.
	SourceOf(table string) (source api.SourceState, ok bool)

	// Sync synchronizes a table now, and adds the number of rows read to rows as it goes.
	Sync(ctx context.Context, s *Service, table string, opts tables.ImportOptions, rows *atomic.Int64) (Result, error)

	// LeaderStates returns the state of all sources in the cluster.
	LeaderStates(ctx context.Context, node *cluster.Node) ([]api.SourceState, error)

	// Problems returns the current faults of all sources in the cluster, without blocking. A message may quote entries of its table.
	Problems() api.Problems
}

// Config is the configuration of a Service. Node, Sources and Logger are required.
type Config struct {
	Node    *cluster.Node
	Sources Sources
	Logger  *slog.Logger

	// Status returns the status of the whole agent, and must not block. Nil reports only the node.
	Status func() api.Status

	// Postfix finds this relay's Postfix. Nil uses the default instance.
	Postfix *postfix.Host

	// Adopted tracks the files from which tables were migrated. Nil tracks none.
	Adopted AdoptedFiles

	// Budget limits the memory of all operations; see NewBudget. Nil means no limit.
	Budget *budget.Budget

	// RequestLimits bound the parallel requests of tokens. The zero value means DefaultRequestLimits.
	RequestLimits RequestLimits

	// Mirrors returns the raft table of each mirror, by its type:path. It may be nil.
	Mirrors func() map[string]string

	// CheckSettings returns the errors in the agent's configuration file as it is now. It may be nil.
	CheckSettings func() []error
}

// A Service provides the operations of one node. It is safe for concurrent use.
type Service struct {
	node     tables.Node
	sources  Sources
	logger   *slog.Logger
	status   func() api.Status
	postfix  *postfix.Host
	adopted  AdoptedFiles
	budget   *budget.Budget
	requests *requestCounter
	guards   []guard
	started  time.Time

	// These fields serve the search for problems.
	mirrors          func() map[string]string
	checkSettings    func() []error
	auditSlotCh      chan struct{} // is full while an audit runs
	configFailure    recentFailure
	noConfigLogged   sync.Once
	noConfigReported atomic.Bool
}

// New returns a Service. It starts no goroutines and needs no closing.
func New(config Config) *Service {
	s := &Service{
		node:     tables.Node{Node: config.Node},
		sources:  config.Sources,
		logger:   config.Logger,
		status:   config.Status,
		postfix:  config.Postfix,
		adopted:  config.Adopted,
		budget:   config.Budget,
		requests: newRequestCounter(config.RequestLimits),
		guards:   standardGuards(),
		started:  time.Now(),

		mirrors:       config.Mirrors,
		checkSettings: config.CheckSettings,
		auditSlotCh:   make(chan struct{}, 1),
	}
	if s.status == nil {
		s.status = func() api.Status { return api.NewStatus(s.node) }
	}
	if s.logger == nil {
		s.logger = slog.New(slog.DiscardHandler)
	}
	if s.mirrors == nil {
		s.mirrors = func() map[string]string { return nil }
	}
	if s.postfix == nil {
		s.postfix = &postfix.Host{}
	}
	return s
}

// Node returns the node, for background jobs that read tables directly.
func (s *Service) Node() tables.Node {
	return s.node
}

// NodeName returns the name of the node. It is no secret, even before a login.
func (s *Service) NodeName() string {
	return s.node.Name()
}

// A Session performs operations on behalf of one caller. It is cheap, needs no closing, and is safe
// for concurrent use.
type Session struct {
	service *Service
	caller  Caller

	// node is restricted to the caller's domains, and records the caller's name in the history.
	node tables.Node
}

// Session returns a session for a caller.
func (s *Service) Session(caller Caller) *Session {
	return &Session{
		service: s,
		caller:  caller,
		node: tables.Node{
			Node:    s.node.Node,
			Token:   caller.token.Name,
			Domains: caller.token.Domains,
		},
	}
}

// Caller returns the caller of the session.
func (s *Session) Caller() Caller {
	return s.caller
}

// Now returns the time on which the voters agree. A node that has just started knows it only after Barrier or WaitForTime.
func (s *Session) Now() time.Time {
	return s.node.Now()
}

// WaitForTime returns once Now is the agreed time.
func (s *Session) WaitForTime(ctx context.Context) error {
	if err := s.Require(Authenticated, ""); err != nil {
		return err
	}
	return s.node.WaitForTime(ctx)
}

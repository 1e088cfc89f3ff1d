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
// Package auth decides about rights, package site knows the relays, and package review finds problems.
//
// # Errors
//
// Errors can be classified with api.Classify. They carry no advice; each front end adds its own.
package service

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"postraft/cluster"
	"postraft/dict/budget"
	"postraft/ops/api"
	"postraft/ops/internal/access/auth"
	"postraft/ops/internal/board"
	"postraft/ops/internal/feature/bans"
	"postraft/ops/internal/feature/database/fallbacks"
	"postraft/ops/internal/feature/review"
	"postraft/ops/internal/feature/stale/staleness"
	"postraft/ops/internal/postfix/mta"
	"postraft/ops/internal/postfix/site"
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
	Postfix *mta.Host

	// Adopted tracks the files from which tables were migrated. Nil tracks none.
	Adopted AdoptedFiles

	// Configuration is the settings of the agent. It may be nil.
	Configuration Configuration

	// Bans queues the bans of this host. Nil makes their callers wait.
	Bans *bans.Queue

	// Budget limits the memory of all operations; see NewBudget. Nil means no limit.
	Budget *budget.Budget

	// RequestLimits bound the parallel requests of tokens. The zero value means DefaultRequestLimits.
	RequestLimits auth.RequestLimits

	// Board has what the nodes publish about themselves. With nil, the service knows only this host.
	Board *board.Board

	// Mirrors returns the raft table of each mirror, by its type:path. It may be nil.
	Mirrors func() map[string]string

	// Staleness knows which tables are stale. With nil, none counts as stale.
	Staleness *staleness.Guard

	// Fallbacks has the fallback copies of this relay. It may be nil.
	Fallbacks *fallbacks.Keeper

	// CheckSettings returns the errors in the agent's configuration file as it is now. It may be nil.
	CheckSettings func() []error
}

// A Service provides the operations of one node. It is safe for concurrent use.
type Service struct {
	node     tables.Node
	sources  Sources
	logger   *slog.Logger
	status   func() api.Status
	adopted  AdoptedFiles
	bans     *bans.Queue
	budget   *budget.Budget
	requests *auth.RequestCounter
	guards   []guard
	started  time.Time

	board         *board.Board
	postfix       *mta.Host
	mirrors       func() map[string]string
	site          *site.Site
	reviewer      *review.Reviewer
	staleness     *staleness.Guard
	checkSettings func() []error
	configuration Configuration

	tokenUses tokenUses
}

// New returns a Service. It starts no goroutines and needs no closing.
func New(config Config) *Service {
	s := &Service{
		node:     tables.Node{Node: config.Node},
		sources:  config.Sources,
		logger:   config.Logger,
		status:   config.Status,
		adopted:  config.Adopted,
		bans:     config.Bans,
		budget:   config.Budget,
		requests: auth.NewRequestCounter(config.RequestLimits),
		guards:   standardGuards(),
		started:  time.Now(),

		staleness:     config.Staleness,
		checkSettings: config.CheckSettings,
		configuration: config.Configuration,
	}
	if s.status == nil {
		s.status = func() api.Status { return api.NewStatus(s.node) }
	}
	if s.logger == nil {
		s.logger = slog.New(slog.DiscardHandler)
	}
	siteConfig := site.Config{Node: config.Node, Board: config.Board, Postfix: config.Postfix, Mirrors: config.Mirrors}
	if siteConfig.Board == nil {
		siteConfig.Board = board.Open(config.Node, "", s.logger)
	}
	if siteConfig.Postfix == nil {
		siteConfig.Postfix = &mta.Host{}
	}
	if siteConfig.Mirrors == nil {
		siteConfig.Mirrors = func() map[string]string { return nil }
	}
	s.board = siteConfig.Board
	s.postfix = siteConfig.Postfix
	s.mirrors = siteConfig.Mirrors
	s.site = site.New(siteConfig)
	s.reviewer = review.New(review.Config{
		Node:      s.node,
		Site:      s.site,
		Postfix:   siteConfig.Postfix,
		Staleness: config.Staleness,
		Fallbacks: config.Fallbacks,
		Logger:    s.logger,
	})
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
	rights  auth.Rights

	// node is restricted to the caller's domains, and records the caller's name in the history.
	node tables.Node
}

// Session returns a session for a caller.
func (s *Service) Session(caller auth.Caller) *Session {
	return &Session{
		service: s,
		rights:  auth.RightsOf(caller, s.node),
		node: tables.Node{
			Node:    s.node.Node,
			Token:   caller.Name(),
			User:    caller.User(),
			Domains: caller.Domains(),
		},
	}
}

// Caller returns the caller of the session.
func (s *Session) Caller() auth.Caller {
	return s.rights.Caller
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

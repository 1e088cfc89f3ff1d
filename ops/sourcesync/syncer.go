// Package sourcesync keeps tables equal to external sources: SQL and LDAP servers, the output of
// commands, and tables of other postraft clusters.
//
// Only the leader synchronizes on a schedule, so a source is queried once per cluster. An operator can
// request a sync on any node. A sync never overwrites a change that was made after it started to read;
// it reads the source again instead. A failed sync leaves the last good version in place.
package sourcesync

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/dict/source"
	"postraft/ops/api"
	"postraft/ops/internal/service"
	"postraft/ops/internal/task"
	"postraft/ops/tables"
)

// remoteInterval is the longest time between two steps from another cluster.
const remoteInterval = time.Second

// A Table configures the source of one table.
type Table struct {
	Table  string
	Type   string // used if the table does not exist yet; empty means hash
	Source source.Source

	// Setting is the source as written in postraft.cf, including the arguments of a command. Nodes
	// compare it to detect differing configurations.
	Setting string

	Every time.Duration // interval between syncs
}

// Config is the configuration of a Syncer.
type Config struct {
	Tables   []Table
	Logger   *slog.Logger
	Warnings *task.Warnings

	// Budget limits the memory for reading sources. Nil means no limit.
	Budget *budget.Budget

	// PostfixConfigDir selects the Postfix instance whose postmap(1) a source may query. Empty means
	// the default instance.
	PostfixConfigDir string

	// CompareEvery is the interval between comparisons of the nodes' configurations. Zero means ten
	// seconds.
	CompareEvery time.Duration
}

// A Syncer synchronizes tables from their sources. It implements service.Sources and is safe for
// concurrent use.
type Syncer struct {
	config Config
	reads  readTracker
	losses lossTracker
	orders map[string]*orderTracker // by table

	mu           sync.Mutex        // guards the fields below
	states       []api.SourceState // parallel to config.Tables while this node leads; otherwise nil
	leaderStates []api.SourceState // as last reported by the leader
	peerSettings map[string]string // the configurations that other nodes have reported, by node name
}

// New returns a Syncer. It does nothing until Run and Lead are called.
func New(config Config) *Syncer {
	orders := map[string]*orderTracker{}
	for _, table := range config.Tables {
		orders[table.Table] = &orderTracker{}
	}
	return &Syncer{
		config:       config,
		orders:       orders,
		losses:       lossTracker{warnings: config.Warnings},
		peerSettings: map[string]string{},
	}
}

// Lead synchronizes all tables on their schedules. It must be called when the node becomes the leader,
// and returns when ctx ends with the leadership.
func (s *Syncer) Lead(ctx context.Context, svc *service.Service) {
	s.setStates(s.initialStates())
	defer s.resign()
	if err := svc.Node().WaitReady(ctx); err != nil {
		return
	}

	var followers sync.WaitGroup
	for i := range s.config.Tables {
		followers.Go(func() { s.follow(ctx, svc, i) })
	}
	followers.Wait()

	// A leader without sources must still count as the leader when configurations are compared.
	<-ctx.Done()
}

// resign clears the leader's state and warnings. The next leader reports its own.
func (s *Syncer) resign() {
	s.setStates(nil)
	for _, table := range s.config.Tables {
		s.config.Warnings.Report(syncFailure(table), nil)
		s.reportNotices(table, nil)
	}
}

// follow synchronizes the table at an index of config.Tables until ctx ends.
func (s *Syncer) follow(ctx context.Context, svc *service.Service, index int) {
	table := s.config.Tables[index]
	if table.Source.IsRemote() {
		copier := &remoteCopier{syncer: s, service: svc, table: table}
		copier.run(ctx, func(start time.Time, result tables.ImportResult, err error) {
			s.recordSync(index, start, result, err)
		})
		return
	}

	for ctx.Err() == nil {
		start := time.Now()
		result, err := s.Sync(ctx, svc, table.Table, tables.ImportOptions{}, new(atomic.Int64))
		if ctx.Err() != nil {
			return
		}
		s.recordSync(index, start, result.Import, err)
		task.Sleep(ctx, time.Until(start.Add(table.Every)))
	}
}

// recordSync publishes the outcome of a scheduled sync as the table's state and warning.
func (s *Syncer) recordSync(index int, start time.Time, result tables.ImportResult, err error) {
	s.config.Warnings.Report(syncFailure(s.config.Tables[index]), err)

	s.mu.Lock()
	defer s.mu.Unlock()
	state := &s.states[index]
	if err != nil {
		state.Error = task.Describe(err)
		return
	}
	state.Error = ""
	state.Read = start
	state.Entries = result.Imported()
}

func syncFailure(table Table) task.Failure {
	return task.Failure{
		Setting: "source",
		Effect:  fmt.Sprintf("table %s is not synchronized from %s", table.Table, table.Source),
	}
}

// initialStates returns the state of each table before its first sync.
func (s *Syncer) initialStates() []api.SourceState {
	states := []api.SourceState{} // not nil, even without tables
	for _, table := range s.config.Tables {
		interval := table.Every
		if table.Source.IsRemote() {
			interval = remoteInterval
		}
		states = append(states, api.SourceState{
			Table:  table.Table,
			Source: table.Source.String(),
			Every:  dict.FormatDuration(interval),
			Since:  time.Now(),
		})
	}
	return states
}

func (s *Syncer) setStates(states []api.SourceState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.states = states
}

// States returns the state of each table, or nil if this node is not the leader.
func (s *Syncer) States() []api.SourceState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.states)
}

// SourceOf implements service.Sources.
func (s *Syncer) SourceOf(table string) (api.SourceState, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, state := range slices.Concat(s.initialStates(), s.leaderStates) {
		if state.Table == table {
			return state, true
		}
	}
	return api.SourceState{}, false
}

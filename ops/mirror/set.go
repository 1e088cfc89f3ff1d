package mirror

// This file runs the mirrors of a host. A mirror is a local Postfix table, such as lmdb:/var/lib/postraft-mirrors/virtual, that the agent
// rewrites whenever its raft table changes.

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"postraft/cluster/board"
	"postraft/dict/base/wait"
	"postraft/dict/stale"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/host/task"
	"postraft/ops/postfix/stamp"
	"postraft/ops/relays/mta"
	"postraft/ops/tables"
)

// SetConfig has what a Set needs before the node is open.
type SetConfig struct {
	Settings   Settings // in effect until Set.Configure replaces them
	ReloadFile string   // see Reloads.RequestFile
	Postfix    *mta.Host
	Logger     *slog.Logger
	Warnings   *task.Warnings
}

// Staleness knows which raft tables are stale, which means that they may lack recent changes.
type Staleness interface {
	// Of reports whether a raft table is stale, and why.
	Of(table string) (state api.StaleTable, isStale bool)

	// CheckMiss returns an error if "not found" would make a Postfix instance reject a recipient whom a stale table may lack.
	CheckMiss(instance string, miss stale.Miss) error
}

// A Set runs all mirrors of a host. A reload adds, replaces and removes them, and leaves the others undisturbed.
//
// The node calls Await as soon as it is open, so the Set is created first. All other methods require Attach, and are safe for concurrent
// use.
type Set struct {
	config    SetConfig
	reloads   *Reloads
	settings  atomic.Pointer[Settings]
	changedCh chan struct{} // has an element if settings has changed

	// Attach sets these.
	node      tables.Node
	board     *board.Board
	staleness Staleness

	mu      sync.Mutex // guards running
	running map[Definition]*Mirror
}

// NewSet returns a Set, which writes nothing until Run is called.
func NewSet(config SetConfig) *Set {
	s := &Set{config: config, changedCh: make(chan struct{}, 1), running: map[Definition]*Mirror{}}
	s.reloads = &Reloads{
		RequestFile: config.ReloadFile,
		Warnings:    config.Warnings,
		Instances:   config.Postfix.InstancesToReload,
		LoadedAt:    config.Postfix.LoadedAt,
	}
	s.Configure(config.Settings)
	return s
}

// Attach gives the Set the open node, and the board on which that node publishes facts about its host.
func (s *Set) Attach(node tables.Node, board *board.Board, staleness Staleness) {
	s.node = node
	s.board = board
	s.staleness = staleness
}

// Configure replaces the settings. It does not wait for Run to act on them.
func (s *Set) Configure(settings Settings) {
	s.settings.Store(&settings)
	wait.Wake(s.changedCh)
}

// Run runs the mirrors, and asks for the reloads of Postfix that they need, until ctx ends.
func (s *Set) Run(ctx context.Context) {
	var helpers sync.WaitGroup
	defer helpers.Wait()
	helpers.Go(func() { s.reloads.Run(ctx) })
	helpers.Go(func() { s.publishManualReloads(ctx) })

	var mirrors task.Jobs[job]
	defer mirrors.Stop()
	for {
		select {
		case <-s.changedCh:
			mirrors.Reconcile(ctx, s.settings.Load().jobs(), s.runMirror)
		case <-ctx.Done():
			return
		}
	}
}

func (s *Set) runMirror(ctx context.Context, job job) {
	warnings, clearWarnings := s.config.Warnings.Scope()
	defer clearWarnings()
	m := &Mirror{
		Table:     job.Table,
		Target:    job.Target,
		Aliases:   job.Aliases,
		Node:      NodeSource{Node: s.node},
		ConfigDir: job.postfixConfig,
		Logger:    s.config.Logger,
		Warnings:  warnings,
		Reloads:   s.reloads,
	}
	s.mu.Lock()
	s.running[job.Definition] = m
	s.mu.Unlock()

	m.Run(ctx)

	s.mu.Lock()
	delete(s.running, job.Definition)
	s.mu.Unlock()
}

// find returns the running mirror for a definition, or nil if it has yet to start.
func (s *Set) find(definition Definition) *Mirror {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.running[definition]
}

// Await waits until the mirrors have the changes up to a log index, and returns how many do not.
func (s *Set) Await(ctx context.Context, applied *fsm.State, index uint64) (behind int) {
	for _, definition := range s.settings.Load().Mirrors {
		m := s.find(definition)
		if m == nil || !m.Await(ctx, applied, index) {
			behind++
		}
	}
	return behind
}

// States returns the state of each mirror, including those that have yet to start. An exact copy of a stale table does not count as
// current.
func (s *Set) States() []api.MirrorState {
	states := []api.MirrorState{}
	for _, definition := range s.settings.Load().Mirrors {
		state := api.MirrorState{Table: definition.Table, Target: definition.Target.String()}
		if m := s.find(definition); m != nil {
			state = m.State()
		}
		_, isStale := s.staleness.Of(state.Table)
		if state.Current && (isStale || s.node.CheckServing(state.Table) != nil) {
			state.Current = false
			state.Stale = true
		}
		states = append(states, state)
	}
	return states
}

// FailingTables returns the raft tables with a mirror that the agent cannot write.
func (s *Set) FailingTables() []string {
	var tables []string
	for _, definition := range s.settings.Load().Mirrors {
		if m := s.find(definition); m != nil && m.State().Error != "" {
			tables = append(tables, definition.Table)
		}
	}
	return tables
}

// Warnings returns a warning if the operator should reload Postfix, because a mirror has changed.
func (s *Set) Warnings() []api.Warning {
	return s.reloads.Advice()
}

// publishManualReloads keeps the other nodes informed of manualReloads, which also depends on main.cf, until ctx ends.
func (s *Set) publishManualReloads(ctx context.Context) {
	s.config.Postfix.Watch(ctx, func() {
		ManualReloads{Board: s.board}.Publish(s.manualReloads(ctx))
	})
}

// manualReloads returns the tables with a mirror that takes effect only when an operator reloads Postfix.
func (s *Set) manualReloads(ctx context.Context) []string {
	if s.reloads.RequestFile != "" {
		return nil
	}
	var tables []string
	for _, m := range s.settings.Load().Mirrors {
		if !stamp.IsNeeded(m.Target.String()) {
			continue
		}
		dirs, isComplete := s.config.Postfix.InstancesToReload(ctx, m.Target.String())
		if len(dirs) > 0 || !isComplete {
			tables = append(tables, m.Table)
		}
	}
	return tables
}

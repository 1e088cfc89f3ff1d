package standbycopy

// This file has the agent's part in the standby. A front end is the process that master(8) starts in place of proxymap(8). It normally
// passes its sockets to the agent. While the agent is down, for example during an upgrade, it answers Postfix itself from a file with the
// tables. That state is called standby, and the file is the standby copy.

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"sync"
	"time"

	"postraft/cluster"
	"postraft/cluster/store"
	"postraft/dict/wait"
	"postraft/fsm/standby"
	"postraft/ops/internal/feature/database/fallbacks"
	"postraft/ops/internal/feature/stale/staleness"
	"postraft/ops/internal/task"
	"postraft/ops/tables"
	"postraft/proxy"
	"postraft/proxy/master"
)

// outageCheckInterval is how often the agent looks for the record of a standby that has ended without a next front end, for example
// because Postfix was stopped.
const outageCheckInterval = 5 * time.Second

// Config connects a Manager to the agent.
type Config struct {
	DataDir      string
	RunDir       string
	MaxStaleness time.Duration // the setting max_staleness

	Node      tables.Node
	Proxy     *proxy.Server
	Fallbacks *fallbacks.Keeper
	Staleness *staleness.Guard
	Logger    *slog.Logger
	Warnings  *task.Warnings
}

// A Manager prepares for a standby, and decides when the agent takes over again.
type Manager struct {
	config         Config
	source         *agentSource
	keeper         *Keeper
	standbyEndedCh chan struct{} // wakes clearOutages; its capacity is 1
}

// NewManager returns a Manager, which writes no copy until Run is called.
func NewManager(config Config) *Manager {
	source := &agentSource{config: config}
	return &Manager{
		config:         config,
		source:         source,
		keeper:         NewKeeper(source, config.DataDir, config.Warnings),
		standbyEndedCh: make(chan struct{}, 1),
	}
}

// Run maintains the standby copy, and cleans up after each standby, until ctx ends.
func (m *Manager) Run(ctx context.Context) {
	var jobs sync.WaitGroup
	jobs.Go(func() { m.keepStandbyCopy(ctx) })
	jobs.Go(func() { m.clearOutages(ctx) })
	jobs.Wait()
}

// Finish leaves the standby copy ready for any next agent or front end. That can take seconds, so it must be called after the
// front ends have been released.
func (m *Manager) Finish() {
	if err := m.keeper.Compact(); err != nil {
		m.config.Logger.Warn("cannot compact the standby copy, so version 1.3 could not read it after a downgrade", "err", err)
	}
}

// SaveAliases leaves the aliases in the run directory, for a front end that has no standby copy.
func (m *Manager) SaveAliases(aliases proxy.Aliases) {
	failure := task.Failure{Setting: "run_dir", Effect: "Postfix may bypass the alias settings while the agent is down"}
	m.config.Warnings.Report(failure, aliases.Save(m.config.RunDir))
}

// CanEnd reports whether the agent serves Postfix at least as well as the standby copy would. After max_staleness, neither answers.
func (m *Manager) CanEnd() bool {
	err := m.config.Node.CheckServing("")
	hasTables := err == nil || errors.Is(err, cluster.ErrStale)
	return hasTables && m.config.Staleness.HasReadPostfix()
}

// NoteFrontEnd records that a front end has passed its sockets, which ends a standby. It does not block.
func (m *Manager) NoteFrontEnd(hello master.Hello) {
	if hello.Standby {
		m.source.hasOldFrontEnd.Store(!hello.ReadsJournal)
	}
	wait.Wake(m.standbyEndedCh)
}

// keepStandbyCopy maintains the standby copy until ctx ends.
func (m *Manager) keepStandbyCopy(ctx context.Context) {
	m.keeper.Run(ctx)

	// A node restarts without its data when its tables have turned out to be wrong. The standby copy is then wrong too.
	dataDir := m.config.DataDir
	if errors.Is(m.config.Node.Err(), cluster.ErrRestart) && store.Dir(dataDir).Has(store.DiscardMark) {
		err := os.Remove(standby.Path(dataDir))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			m.config.Logger.Warn("cannot remove the standby copy of the discarded tables", "err", err)
		}
	}
}

// clearOutages removes the record of each standby that has ended, until ctx ends. One run of the agent can see several, if it is
// paused.
func (m *Manager) clearOutages(ctx context.Context) {
	failure := task.Failure{Setting: "run_dir", Effect: "the next standby will be reported with a wrong start"}
	for ctx.Err() == nil {
		if m.CanEnd() {
			m.config.Warnings.Report(failure, master.EndOutage(m.config.RunDir))
		}
		select {
		case <-m.standbyEndedCh:
		case <-time.After(outageCheckInterval):
		case <-ctx.Done():
		}
	}
}

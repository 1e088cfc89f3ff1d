package standbycopy

// This file has the agent's part in the standby. A front end is the process that master(8) starts in place of proxymap(8). It normally
// passes its sockets to the agent. While the agent is down, for example during an upgrade, it answers Postfix itself from a file with the
// tables. That state is called standby, and the file is the standby copy. The front end also records in the run directory
// when its standby has begun, for "postraft status".

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"postraft/cluster"
	"postraft/cluster/store"
	"postraft/dict/base/wait"
	"postraft/fsm/standby"
	"postraft/ops/host/fsutil"
	"postraft/ops/host/task"
	"postraft/ops/source/fallbacks"
	"postraft/ops/staleness"
	"postraft/ops/tables"
	"postraft/proxy"
	"postraft/proxy/master"
)

// recordCheckInterval is how often the agent looks for the record of a standby that has ended without a next front end, for example
// because Postfix was stopped.
const recordCheckInterval = 5 * time.Second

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
	copyWriter     *Keeper
	standbyEndedCh chan struct{} // wakes removeStandbyRecords; its capacity is 1
}

// NewManager returns a Manager, which writes no copy until Run is called.
func NewManager(config Config) *Manager {
	return &Manager{
		config:         config,
		copyWriter:     NewKeeper(&agentSource{config: config}, config.DataDir, config.Warnings),
		standbyEndedCh: make(chan struct{}, 1),
	}
}

// Run maintains the standby copy, and cleans up after each standby, until ctx ends.
func (m *Manager) Run(ctx context.Context) {
	var jobs sync.WaitGroup
	jobs.Go(func() { m.keepStandbyCopy(ctx) })
	jobs.Go(func() { m.removeStandbyRecords(ctx) })
	jobs.Wait()
}

// SaveAliases leaves the aliases in the run directory, for a front end that has no standby copy.
func (m *Manager) SaveAliases(aliases proxy.Aliases) {
	failure := task.Failure{Setting: "run_dir", Effect: "Postfix may bypass the alias settings while the agent is down"}
	m.config.Warnings.Report(failure, aliases.Save(m.config.RunDir))
}

// CanEnd reports whether the agent would serve Postfix at least as well as a front end on standby.
func (m *Manager) CanEnd() bool {
	const anyTable = ""
	err := m.config.Node.CheckServing(anyTable)

	// ErrStale means that the node has its tables, but that they are older than max_staleness. The standby copy would not answer either.
	hasTables := err == nil || errors.Is(err, cluster.ErrStale)

	// Until the agent has read main.cf, it cannot tell which lookups must be deferred.
	return hasTables && m.config.Staleness.HasReadPostfix()
}

// NoteFrontEnd records that a front end has passed its sockets, which ends a standby. It does not block.
func (m *Manager) NoteFrontEnd() {
	wait.Wake(m.standbyEndedCh)
}

func (m *Manager) keepStandbyCopy(ctx context.Context) {
	m.copyWriter.Run(ctx)

	// A node restarts without its data when its tables have turned out to be wrong. The standby copy is then wrong too.
	dataDir := m.config.DataDir
	if errors.Is(m.config.Node.Err(), cluster.ErrRestart) && store.Dir(dataDir).Has(store.DiscardMark) {
		if err := fsutil.Remove(standby.Path(dataDir)); err != nil {
			m.config.Logger.Warn("cannot remove the standby copy of the discarded tables", "err", err)
		}
	}
}

// removeStandbyRecords removes the record of each standby that has ended, until ctx ends. One run of the agent can see several, if it is
// paused.
func (m *Manager) removeStandbyRecords(ctx context.Context) {
	failure := task.Failure{Setting: "run_dir", Effect: "the next standby will be reported with a wrong start"}
	for ctx.Err() == nil {
		if m.CanEnd() {
			m.config.Warnings.Report(failure, master.EndOutage(m.config.RunDir))
		}
		select {
		case <-m.standbyEndedCh:
		case <-time.After(recordCheckInterval):
		case <-ctx.Done():
		}
	}
}

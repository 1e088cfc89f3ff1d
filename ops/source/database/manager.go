package database

// This file creates the parts that deal with a relay's databases, and connects them. For the table mysql:/etc/postfix/alias.cf:
//
//  1. The store has the login and the query from that file.
//  2. The syncer turns them into a source, which is the definition from which a raft table is filled.
//  3. The coordinator agrees with the other nodes on who reads that source, and runs the syncs that fall to this node.
//  4. The keeper tells the proxymap server that this raft table may answer while MySQL is down.
//  5. The watcher notices an edit of alias.cf, tests it on the server, and puts it into the store.
//  6. The rehearser traces sample messages as if MySQL were down, for the status.

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"postraft/cluster"
	"postraft/cluster/board"
	"postraft/dict/budget"
	"postraft/fsm"
	"postraft/ops/host/task"
	"postraft/ops/relays/mta"
	"postraft/ops/service"
	"postraft/ops/source"
	"postraft/ops/source/dbsettings"
	"postraft/ops/source/fallbacks"
	"postraft/ops/source/internal/rehearsal"
	"postraft/ops/source/sourcesync"
	"postraft/ops/staleness"
	"postraft/ops/tables"
	"postraft/proxy"
	"postraft/proxy/copylag"
	"postraft/proxy/master"
)

// Config has what a Manager needs before the node is open.
type Config struct {
	Settings Settings // in effect until Manager.Configure replaces them

	DataDir         string
	RunDir          string
	MaxStaleness    time.Duration // the setting max_staleness
	ProxymapSockets []string      // the setting proxymap_socket

	Postfix  *mta.Host
	Budget   *budget.Budget // nil means no limit
	Logger   *slog.Logger
	Warnings *task.Warnings
	Poll     time.Duration // how often the definitions of sources are compared; zero means the default
}

// An Attachment has the open node, and the parts of the agent that are built on it.
type Attachment struct {
	Node      tables.Node
	Board     *board.Board
	Proxy     *proxy.Server
	Service   *service.Service
	Staleness *staleness.Guard

	// WatchedFiles are the files that this node imports. The syncer tracks them together with the sources.
	WatchedFiles []cluster.WatchedFile
}

// A Manager owns everything about the databases of a relay: their settings, the syncs, the fallback copies, and the rehearsal of outages.
//
// Call New, Attach, Configure and Run, in this order. The first two are separate because the parts in an Attachment are themselves built
// with the results of Syncer, Fallbacks, Lags and AdviseOnForcedDeletions. All other methods require Attach, and are safe for concurrent
// use.
type Manager struct {
	config   Config
	settings atomic.Pointer[Settings]

	// New sets these.
	store  *dbsettings.Store  // has the logins and queries in effect
	keeper *fallbacks.Keeper  // knows which raft table answers while a server is down
	syncer *sourcesync.Syncer // knows the sources of this node
	lags   *copylag.Tracker   // knows which of those raft tables have fallen behind their servers

	// Attach sets these.
	node        tables.Node
	proxy       *proxy.Server
	staleness   *staleness.Guard
	coordinator *sourcesync.Coordinator // runs the syncs, together with the other nodes
	watcher     *dbsettings.Watcher     // tests the edits of Postfix's files, and puts them into store
	rehearser   *rehearsal.Rehearser    // tests which mail would flow during an outage
}

// New returns a Manager that has no node yet. It contacts no server, and writes no file.
func New(config Config) *Manager {
	m := &Manager{config: config}
	m.settings.Store(&config.Settings)
	m.store = dbsettings.NewStore(config.DataDir, func(d source.Duplicate) bool { return m.settings.Load().isWrittenByAdopt(d) })
	m.keeper = fallbacks.New(savedDeletedDomains(config))
	m.syncer = sourcesync.New(sourcesync.Config{
		Tables:           config.Settings.sourceTables(m.store),
		Logger:           config.Logger,
		Warnings:         config.Warnings,
		Budget:           config.Budget,
		HasOriginal:      m.keeper.PrefersOriginal,
		EmptiedChanged:   m.keeper.Refresh,
		PostfixConfigDir: config.Settings.PostfixConfig,
		CompareEvery:     config.Poll,
	})
	m.lags = m.syncer.Lags()
	m.setLagFileWarning(m.loadLags())
	return m
}

// Attach creates the parts that need the open node, each from the earlier ones.
func (m *Manager) Attach(to Attachment) {
	m.node = to.Node
	m.proxy = to.Proxy
	m.staleness = to.Staleness

	// Join restores the last known state of each watched file, so it needs their list.
	m.syncer.SetWatchedFiles(to.WatchedFiles)
	m.coordinator = m.syncer.Join(to.Service, to.Board)
	m.watcher = dbsettings.NewWatcher(dbsettings.Config{
		Store:            m.store,
		Logger:           m.config.Logger,
		Warnings:         m.config.Warnings,
		Sources:          m.sourcesByTable,
		Test:             m.testSources,
		IsFailing:        m.coordinator.IsReaderFailing,
		RefusedNodes:     m.coordinator.RefusedNodes,
		LastRefusal:      m.coordinator.LastRefusal,
		UseOf:            m.keeper.UseOf,
		NoteWorkingLogin: m.coordinator.NoteWorkingLogin,
	})
	m.keeper.Attach(fallbacks.Parts{
		Relay:   keeperRelay{Syncer: m.syncer, Watcher: m.watcher, manager: m},
		Node:    keeperNode{Node: to.Node},
		Logins:  m.watcher,
		Readers: m.coordinator,
		Proxy:   to.Proxy,
		Rules:   to.Staleness,
	})
	m.rehearser = rehearsal.New(rehearsal.Config{
		Subjects:        m.rehearsalSubjects,
		State:           func() *fsm.State { return to.Node.FSM().State() },
		Copies:          m.keeper,
		HasUntestedEdit: m.watcher.HasUntestedEdit,
	})
}

// Configure puts settings into effect, at the start and after each reload. A source whose settings are unchanged is not disturbed.
func (m *Manager) Configure(settings Settings) {
	m.settings.Store(&settings)
	m.syncer.Configure(settings.sourceTables(m.store), settings.PostfixConfig)
	m.keeper.Refresh()
}

// Run runs all parts until ctx ends, and waits for them.
func (m *Manager) Run(ctx context.Context) {
	var jobs sync.WaitGroup
	jobs.Go(func() { m.keeper.Run(ctx) })
	jobs.Go(func() { m.trackLags(ctx) })
	jobs.Go(func() { task.Every(ctx, lastSyncInterval, func() { m.noteLastSyncs(ctx) }) })
	jobs.Go(func() { m.watchUsage(ctx) })
	jobs.Go(func() { m.rehearser.Run(ctx) })
	jobs.Go(func() { m.coordinator.Run(ctx) })
	jobs.Go(func() { m.watcher.Run(ctx) })
	jobs.Wait()
}

// Syncer returns the part that knows the state of each source and watched file.
func (m *Manager) Syncer() *sourcesync.Syncer {
	return m.syncer
}

// Fallbacks returns the part that knows which raft table answers while a server is down.
func (m *Manager) Fallbacks() *fallbacks.Keeper {
	return m.keeper
}

// AdviseOnForcedDeletions returns the adviser that warns when an operator deletes an entry that a database still answers for.
func (m *Manager) AdviseOnForcedDeletions() service.NewAdviser {
	return fallbacks.AdviseOnForcedDeletions(m.syncer.HasOriginalAnywhere)
}

// Coordinator returns the part that answers other nodes' questions about sources, and commits the imports of watched files.
func (m *Manager) Coordinator() *sourcesync.Coordinator {
	return m.coordinator
}

// ReceiveFiles takes the content of Postfix's SQL and LDAP files from a front end, which can read those that the agent cannot.
func (m *Manager) ReceiveFiles(files []master.TableFile) {
	m.watcher.Receive(files)
}

// FailedEdits returns the edits of those files that have not taken effect.
func (m *Manager) FailedEdits() []dbsettings.Failure {
	return m.watcher.Failures()
}

package agent

// This file connects the features to the core and to each other. The core calls the methods in the order in which they appear here, and
// extension.go describes them. To add a feature, give it a field, create it once the parts that it needs exist, and add it to jobs. Its
// routes and advisers go into routes.go.

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"time"

	"postraft/cluster"
	"postraft/fsm"
	"postraft/ops/agent/internal/config"
	"postraft/ops/agent/internal/preflight"
	"postraft/ops/api"
	"postraft/ops/internal/access/auth"
	"postraft/ops/internal/feature/adopted"
	"postraft/ops/internal/feature/bans"
	"postraft/ops/internal/feature/caches"
	"postraft/ops/internal/feature/connection"
	"postraft/ops/internal/feature/database"
	"postraft/ops/internal/feature/mirror"
	"postraft/ops/internal/feature/stale/staleness"
	"postraft/ops/internal/feature/standby/standbycopy"
	"postraft/ops/internal/feature/watchedfiles"
	"postraft/ops/internal/filestate"
	"postraft/ops/internal/postfix/mta"
	"postraft/ops/internal/server"
	"postraft/ops/internal/service"
	"postraft/ops/internal/task"
	"postraft/proxy"
	"postraft/proxy/master"
)

const (
	// bansFile is the file in the data directory with the bans that wait for the cluster.
	bansFile = "bans.json"

	// migrationCheckInterval is how often the agent compares this relay with its migration.
	migrationCheckInterval = 2 * time.Second
)

// features implements extension.
type features struct {
	core *agent

	// newFeatures creates these, because the node calls them as soon as it is open.
	databases *database.Manager // synchronizes tables from their sources, and prepares for outages of SQL and LDAP servers
	mirrors   *mirror.Set       // writes raft tables to local files

	// extendProxy creates these.
	staleness *staleness.Guard // defers unknown recipients while a table may lack changes
	caches    *caches.Caches   // buffers the writes of verify(8) and postscreen(8)

	// openService creates the rest.
	banQueue     *bans.Queue          // keeps the bans of fail2ban until the cluster has them
	migrations   *adopted.Monitor     // compares this relay with what "postraft adopt" has set up
	relayHandler cluster.Handler      // answers the questions of other relays
	watchedFiles *watchedfiles.Set    // imports local files into raft tables
	standby      *standbycopy.Manager // saves the tables from which a front end answers while the agent is down
	connections  *connection.Monitor  // reports whether Postfix really uses this agent
}

func newFeatures(core *agent) extension {
	settings := core.reloadable()
	databases := database.New(database.Config{
		Settings:        settings.ForDatabases(),
		DataDir:         core.fixed.Node.DataDir,
		RunDir:          core.fixed.RunDir,
		MaxStaleness:    core.fixed.Node.MaxStaleness,
		ProxymapSockets: core.fixed.ProxymapSockets,
		Postfix:         &core.postfix,
		Budget:          core.budget,
		Logger:          core.log,
		Warnings:        core.warnings,
		Poll:            core.options.WatchPoll,
	})
	mirrors := mirror.NewSet(mirror.SetConfig{
		Settings:   settings.ForMirrors(),
		ReloadFile: core.fixed.ReloadFile,
		Postfix:    &core.postfix,
		Logger:     core.log,
		Warnings:   core.warnings,
	})
	return &features{core: core, databases: databases, mirrors: mirrors}
}

func (f *features) extendNode(nodeConfig *cluster.Config) {
	nodeConfig.Answerers[cluster.TopicLeader] = f.databases.Syncer().Answer
	nodeConfig.Handlers[cluster.TopicRelay] = f.core.onceOpen(func() cluster.Handler { return f.relayHandler })
	nodeConfig.Handlers[cluster.TopicSources] = f.core.onceOpen(func() cluster.Handler { return f.databases.Coordinator().Answer })
	nodeConfig.AwaitMirrors = f.mirrors.Await
	nodeConfig.WatchedFiles = f.core.reloadable().ForWatchedFiles().OfNode(nodeConfig.Name)
}

func (f *features) extendProxy(proxyConfig *proxy.Config) {
	f.staleness = f.newStalenessGuard()
	f.mirrors.Attach(f.core.node, f.core.board, f.staleness)
	f.caches = caches.New(f.core.node.Node, f.core.fixed.MaxMemory)

	proxyConfig.Misses = f.staleness
	proxyConfig.Catalog = f.databases.Fallbacks()
	proxyConfig.Mailboxes = f.mirrors
	proxyConfig.Caches = f.caches.Buffer()
}

func (f *features) openService(serviceConfig service.Config) server.Config {
	core := f.core
	f.banQueue = bans.OpenQueue(filepath.Join(core.fixed.Node.DataDir, bansFile), core.warnings)
	f.migrations = f.openMigrationMonitor()

	serviceConfig.Sources = f.databases.Syncer()
	serviceConfig.StaleTable = f.staleness.Of
	serviceConfig.Configuration = configuration{current: core.current, reloadCh: core.reloadCh, unusableSources: f.databases.UnusableSources}
	serverConfig, relayHandler := newServiceWithRoutes(serviceConfig, requestParts{
		relays:        core.relays,
		postfix:       &core.postfix,
		staleness:     f.staleness,
		databases:     f.databases,
		migrations:    f.migrations,
		banQueue:      f.banQueue,
		caches:        f.caches,
		checkSettings: func() []error { return preflight.CheckRunning(core.current) },
	})
	f.relayHandler = relayHandler

	// Syncs and watched files write through the service, so they follow it.
	f.databases.Attach(database.Attachment{
		Node:         core.node,
		Board:        core.board,
		Proxy:        core.proxy,
		Service:      serverConfig.Service,
		Staleness:    f.staleness,
		WatchedFiles: core.reloadable().ForWatchedFiles().OfNode(core.node.Name()),
	})
	f.watchedFiles = f.newWatchedFiles(serverConfig.Service)
	f.standby = f.newStandby()
	f.connections = f.newConnectionMonitor()
	return serverConfig
}

func (f *features) configure(settings *config.Reloadable, postfix *mta.Settings) {
	f.standby.SaveAliases(postfix.Aliases)
	f.databases.Configure(settings.ForDatabases())
	f.watchedFiles.Configure(settings.ForWatchedFiles())
	f.mirrors.Configure(settings.ForMirrors())
	postfix.Copies = f.databases.Fallbacks()
}

func (f *features) jobs() []func(context.Context) {
	return []func(context.Context){
		f.databases.Run,
		f.mirrors.Run,
		f.staleness.Run,
		f.caches.Run,
		f.commitBans,
		f.checkMigrations,
		f.watchedFiles.Run,
		f.standby.Run,
		f.connections.Run,
	}
}

func (f *features) prepareOwnSockets(ctx context.Context) {
	f.staleness.Prepare(ctx, staleness.OwnSockets)
}

func (f *features) prepareFrontEnd(ctx context.Context, frontEnd *master.FrontEnd) {
	f.connections.AddFrontEnd(ctx, frontEnd)
	f.standby.NoteFrontEnd(frontEnd.Hello)
	f.databases.ReceiveFiles(frontEnd.TableFiles)
	if !frontEnd.Write {
		f.staleness.Prepare(ctx, frontEnd.ConfigDir)
	}
}

func (f *features) canEndStandby() bool {
	return f.standby.CanEnd()
}

func (f *features) featureWarnings() []api.Warning {
	return slices.Concat(f.migrations.Warnings(), f.mirrors.Warnings(), f.caches.Warnings())
}

func (f *features) addStatus(status *api.Status) {
	f.staleness.AddTo(status)
	f.databases.AddTo(status)
	f.connections.AddTo(status)
	status.Mirrors = f.mirrors.States()
}

func (f *features) tableUses(node, table string) []api.TableUse {
	return f.databases.Fallbacks().TableUses(node, table)
}

func (f *features) finish() {
	f.standby.Finish()
}

func (f *features) newStalenessGuard() *staleness.Guard {
	return staleness.New(staleness.Config{
		Node:            f.core.node.Node,
		Postfix:         &f.core.postfix,
		StaleImports:    f.databases.Syncer().StaleTables,
		StaleForPostfix: f.databases.Fallbacks().StaleForPostfix,
		Mirrors:         f.core.mirroredTables,
		Fallbacks:       f.databases.Fallbacks().Copies,
		Policy:          func() staleness.Policy { return staleness.Policy(f.core.reloadable().StaleRecipients) },
	})
}

func (f *features) openMigrationMonitor() *adopted.Monitor {
	core := f.core
	runDir, _ := filepath.Abs(core.fixed.RunDir) // The agent has just created it, so the working directory exists.
	return adopted.Open(adopted.Config{
		Store:       adopted.Store(core.fixed.Node.DataDir),
		RunDir:      runDir,
		Postfix:     &core.postfix,
		Board:       core.board,
		Logger:      core.log,
		Table:       f.currentTable,
		Settings:    func() adopted.Settings { return core.reloadable().ForMigrations() },
		Peers:       core.relays.OtherRelays,
		FailedEdits: f.databases.FailedEdits,
		Unwatched:   func() []string { return filestate.TablesWithFiles(f.databases.Syncer().Vanished()) },
	})
}

func (f *features) newWatchedFiles(writer *service.Service) *watchedfiles.Set {
	return watchedfiles.NewSet(watchedfiles.Config{
		DataDir:     f.core.fixed.Node.DataDir,
		Node:        f.core.node.Node,
		Table:       f.currentTable,
		Service:     writer,
		Syncer:      f.databases.Syncer(),
		Coordinator: f.databases.Coordinator(),
		Migrations:  f.migrations,
		Budget:      f.core.budget,
		Logger:      f.core.log,
		Warnings:    f.core.warnings,
		Poll:        f.core.options.WatchPoll,
	})
}

func (f *features) newStandby() *standbycopy.Manager {
	return standbycopy.NewManager(standbycopy.Config{
		DataDir:      f.core.fixed.Node.DataDir,
		RunDir:       f.core.fixed.RunDir,
		MaxStaleness: f.core.fixed.Node.MaxStaleness,
		Node:         f.core.node,
		Proxy:        f.core.proxy,
		Fallbacks:    f.databases.Fallbacks(),
		Staleness:    f.staleness,
		Logger:       f.core.log,
		Warnings:     f.core.warnings,
	})
}

func (f *features) newConnectionMonitor() *connection.Monitor {
	return connection.New(connection.Config{
		Postfix: &f.core.postfix,
		Logger:  f.core.log,
		Mirrors: f.core.mirroredTables,
		Lookups: f.core.proxy.LookupsByInstance,
		IsReady: f.standby.CanEnd,
	})
}

func (f *features) commitBans(ctx context.Context) {
	f.banQueue.Run(ctx, func(ctx context.Context, change bans.Change) (api.BanReply, error) {
		return bans.Commit(ctx, f.core.service.Session(auth.Operator()), change)
	})
}

func (f *features) checkMigrations(ctx context.Context) {
	task.Every(ctx, cmp.Or(f.core.options.WatchPoll, migrationCheckInterval), func() { f.migrations.Check(ctx) })
}

// currentTable returns a table, or nil if it is missing or the node is still catching up.
func (f *features) currentTable(name string) *fsm.Table {
	state, err := f.core.node.State()
	if err != nil {
		return nil
	}
	table, _ := state.Table(name)
	return table
}

package agent

// This file creates the features, which are all that an agent does beyond its core: the node, the proxymap server and the service behind
// the API. The core is built with some features, and others are built on the core. So a start alternates between the two:
//
//	newFeatures     creates what the node calls; extendNode passes that to it
//	attachNode      creates what needs the node; extendProxy and newService pass that to the proxymap server and the service
//	attachService   creates what needs the whole core
//
// No job runs, and neither Postfix nor the API is answered, until all three have returned. To add a feature, create it in one of them, and
// list its job in featurehooks.go and its routes in routes.go.

import (
	"context"
	"path/filepath"
	"sync/atomic"

	"postraft/cluster"
	"postraft/ops/adopt/adopted"
	"postraft/ops/agent/preflight"
	"postraft/ops/bans"
	"postraft/ops/caches"
	"postraft/ops/connection"
	"postraft/ops/console/once"
	"postraft/ops/mirror"
	"postraft/ops/server"
	"postraft/ops/service"
	"postraft/ops/source/database"
	"postraft/ops/staleness"
	"postraft/ops/staleness/smtpdrestart"
	"postraft/ops/standbycopy"
	"postraft/ops/tables"
	"postraft/ops/watchedfiles"
	"postraft/proxy"
)

// bansFile is the file in the data directory with the bans that wait for the cluster.
const bansFile = "bans.json"

// features implements extension.
type features struct {
	core *agent

	// newFeatures creates these, because the node calls them as soon as it is open.
	databases *database.Manager // synchronizes tables from their sources, and prepares for outages of SQL and LDAP servers
	mirrors   *mirror.Set       // writes raft tables to local files

	// attachNode creates these.
	staleness  *staleness.Guard // defers unknown recipients while a table may lack changes
	caches     *caches.Caches   // buffers the writes of verify(8) and postscreen(8)
	banQueue   *bans.Queue      // keeps the bans of fail2ban until the cluster has them
	migrations *adopted.Monitor // compares this relay with what "postraft adopt" has set up

	// restarts makes smtpd(8) restart when a list of domains changes. attachNode sets it, and the node may ask for it before.
	restarts atomic.Pointer[smtpdrestart.Restarter]

	// newService sets these.
	relayHandler cluster.Handler // answers the questions of other relays
	forms        *once.Ledger    // recognizes a form of the console that was sent twice

	// attachService creates these.
	watchedFiles *watchedfiles.Set    // imports local files into raft tables
	standby      *standbycopy.Manager // saves the tables from which a front end answers while the agent is down
	connections  *connection.Monitor  // reports whether Postfix really uses this agent
}

func newFeatures(core *agent) extension {
	return &features{core: core, databases: newDatabases(core), mirrors: newMirrors(core)}
}

// extendNode lets the features answer other nodes. Their questions wait in onceOpen until attachService has returned.
func (f *features) extendNode(nodeConfig *cluster.Config) {
	nodeConfig.Handlers[cluster.TopicRelay] = f.core.onceOpen(func() cluster.Handler { return f.relayHandler })
	nodeConfig.Handlers[cluster.TopicSources] = f.core.onceOpen(func() cluster.Handler { return f.databases.Coordinator().Answer })
	nodeConfig.Handlers[cluster.TopicCaches] = f.core.onceOpen(func() cluster.Handler { return f.caches.Answer })
	nodeConfig.Handlers[cluster.TopicForms] = f.core.onceOpen(func() cluster.Handler { return f.forms.Answer })
	nodeConfig.AwaitMirrors = f.awaitLocalFiles

	// This is only the list for the start. f.watchedFiles replaces it after each reload.
	nodeConfig.WatchedFiles = f.core.reloadable().ForWatchedFiles().OfNode(nodeConfig.Name)
}

func (f *features) attachNode() {
	f.migrations = openMigrationMonitor(f.core, f.databases)
	f.staleness = newStalenessGuard(f.core, f.databases, f.migrations)
	f.mirrors.Attach(f.core.node, f.core.board, f.staleness)
	f.restarts.Store(newRestarter(f.core, f.staleness, f.mirrors))
	useOf := func(ctx context.Context, table string) tables.TableUse {
		return service.UseOf(f.core.relays.Usage(ctx), table)
	}
	f.caches = caches.New(f.core.node.Node, useOf, f.core.fixed.MaxMemory)
	f.banQueue = bans.OpenQueue(filepath.Join(f.core.fixed.Node.DataDir, bansFile), f.core.warnings)
}

func (f *features) extendProxy(proxyConfig *proxy.Config) {
	proxyConfig.Misses = f.staleness
	proxyConfig.Merges = f.migrations
	proxyConfig.Domains = f.staleness
	proxyConfig.Catalog = f.databases.Fallbacks()
	proxyConfig.Lags = f.databases.Lags()
	proxyConfig.Mailboxes = f.mirrors
	proxyConfig.Tables = f.caches
	proxyConfig.Writes = watchedfiles.WriteGuard{Machine: f.core.node.FSM(), Files: f.databases.Syncer().WatchedFiles}
	proxyConfig.Caches = f.caches.Buffer()
	proxyConfig.CachePeers = f.caches
}

func (f *features) newService(serviceConfig service.Config) server.Config {
	core := f.core
	serviceConfig.Sources = f.databases.Syncer()
	serviceConfig.WatchedFiles = f.databases.Syncer().WatchedFiles
	serviceConfig.IsFileMissingOrRefused = f.databases.Syncer().IsFileMissingOrRefused
	serviceConfig.StaleTable = f.staleness.Of
	serviceConfig.RestartsSMTPServers = f.staleness.RestartsSMTPServers
	serviceConfig.Configuration = configuration{current: core.current, reloadCh: core.reloadCh, unusableSources: f.databases.UnusableSources}
	serverConfig, requests := newServiceWithRoutes(serviceConfig, requestParts{
		relays:        core.relays,
		postfix:       &core.postfix,
		staleness:     f.staleness,
		databases:     f.databases,
		migrations:    f.migrations,
		banQueue:      f.banQueue,
		caches:        f.caches,
		checkSettings: func() []error { return preflight.CheckRunning(core.current) },
	})
	f.relayHandler = requests.reviewer.RelayHandler()
	f.forms = requests.forms
	f.migrations.Attach(adopted.Cluster{Service: serverConfig.Service, Reviewer: requests.reviewer})
	return serverConfig
}

// attachService creates the features that write through the service, or that observe the proxymap server.
func (f *features) attachService() {
	core := f.core
	f.databases.Attach(database.Attachment{
		Node:         core.node,
		Board:        core.board,
		Proxy:        core.proxy,
		Service:      core.service,
		Staleness:    f.staleness,
		WatchedFiles: core.reloadable().ForWatchedFiles().OfNode(core.node.Name()),
	})
	f.watchedFiles = newWatchedFiles(core, f.databases, f.migrations)
	f.standby = newStandby(core, f.databases, f.staleness)
	f.connections = newConnectionMonitor(core, f.standby)
}

package agent

// This file lists the features, and wires them into the core. To add one, give it a field in fullAgent, and add its jobs to the method
// jobs, and its advisers and routes to withFeatures. The other files with methods of fullAgent build the configuration of one feature each.
//
// The features are created in two stages: newFullAgent creates those that the proxymap server and the node need, and openService those
// that need the open node. Some features call each other, so the earlier one gets a closure that reads the later one's field of fullAgent.
// That field is still nil when the closure is made, so no constructor may call such a closure. extension.go has the order of all steps.

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"sync/atomic"

	"postraft/cluster"
	"postraft/ops/api"
	"postraft/ops/internal/access/auth"
	"postraft/ops/internal/board"
	"postraft/ops/internal/feature/adopted"
	"postraft/ops/internal/feature/bans"
	"postraft/ops/internal/feature/console"
	"postraft/ops/internal/feature/database/dbsettings"
	"postraft/ops/internal/feature/database/fallbacks"
	"postraft/ops/internal/feature/database/rehearsal"
	"postraft/ops/internal/feature/helpdesk"
	"postraft/ops/internal/feature/mirror"
	"postraft/ops/internal/feature/review"
	"postraft/ops/internal/feature/review/validation"
	"postraft/ops/internal/feature/stale/staleness"
	"postraft/ops/internal/feature/standby/standbycopy"
	"postraft/ops/internal/postfix/mta"
	"postraft/ops/internal/postfix/site"
	"postraft/ops/internal/server"
	"postraft/ops/internal/server/apiv1"
	"postraft/ops/internal/server/gate"
	"postraft/ops/internal/service"
	"postraft/ops/sourcesync"
	"postraft/ops/tables"
	"postraft/proxy"
	"postraft/proxy/master"
)

// bansFile is the file in the data directory with the bans that wait for the cluster.
const bansFile = "bans.json"

// A fullAgent is the core of an agent with all features. It is the extension of that core.
type fullAgent struct {
	*agent

	// These are set by newFullAgent.
	tableJobs  *tableJobs // mirrors and watched files
	reloads    *mirror.Reloads
	dbSettings *dbsettings.Store
	dbWatcher  *dbsettings.Watcher
	sources    *sourcesync.Syncer
	fallbacks  *fallbacks.Keeper

	// These are set by openService.
	staleness    *staleness.Guard
	rehearser    *rehearsal.Rehearser
	migrations   *adopted.Monitor
	banQueue     *bans.Queue
	standbyCopy  *standbycopy.Keeper
	coordinator  *sourcesync.Coordinator
	relayHandler cluster.Handler // answers the questions of other relays

	// hasOldFrontEnd says that the last front end with a standby could not read the journal of the standby copy.
	hasOldFrontEnd atomic.Bool
	standbyEndedCh chan struct{} // wakes clearOutages; its capacity is 1
}

func newFullAgent(core *agent) *fullAgent {
	a := &fullAgent{agent: core, tableJobs: newTableJobs(core.currentSettings()), standbyEndedCh: make(chan struct{}, 1)}
	a.reloads = a.newReloads()
	a.dbSettings = a.newSettingsStore()
	a.dbWatcher = a.newDBWatcher()
	a.sources = a.newSyncer()
	a.fallbacks = a.newFallbackKeeper() // This needs a.sources.
	return a
}

// newSyncer returns what synchronizes raft tables from their sources. It reaches a.fallbacks, which is created next, through closures.
func (a *fullAgent) newSyncer() *sourcesync.Syncer {
	return sourcesync.New(sourcesync.Config{
		Tables:           a.settings.sourceTables(a.dbSettings),
		Logger:           a.log,
		Warnings:         a.warnings,
		Budget:           a.budget,
		HasOriginal:      func(table string) bool { return a.fallbacks.PrefersOriginal(table) },
		EmptiedChanged:   func() { a.fallbacks.Refresh() },
		PostfixConfigDir: a.settings.postfixConfig,
		CompareEvery:     a.options.WatchPoll,
	})
}

func (a *fullAgent) extendProxy(config *proxy.Config) {
	config.Misses = a
	config.Fallbacks = a.fallbacks
	config.Mailboxes = a
}

func (a *fullAgent) extendNode(config *cluster.Config) {
	config.Answerers[cluster.TopicLeader] = a.sources.Answer
	config.Handlers[cluster.TopicRelay] = a.onceOpen(func() cluster.Handler { return a.relayHandler })
	config.Handlers[cluster.TopicSources] = a.onceOpen(func() cluster.Handler { return a.coordinator.Answer })
	config.AwaitMirrors = a.tableJobs.awaitMirrors
	config.WatchedFiles = a.settings.clusterWatchedFiles(config.Name)
}

func (a *fullAgent) openService(core service.Config) server.Config {
	a.banQueue = bans.OpenQueue(filepath.Join(a.settings.Node.DataDir, bansFile), a.warnings)
	a.staleness = a.newStalenessGuard()
	a.rehearser = a.newRehearser()
	a.migrations = a.openMigrationMonitor()
	a.standbyCopy = standbycopy.NewKeeper(standbySource{fullAgent: a}, a.settings.Node.DataDir, a.warnings)

	core.Sources = a.sources
	core.StaleTable = a.staleness.Of
	core.Configuration = configuration{settings: a.settings, reloadCh: a.reloadCh, unusableSources: a.unusableSources}
	config, relayHandler := withFeatures(core, requestParts{
		relays:        a.relays,
		postfix:       &a.postfix,
		staleness:     a.staleness,
		fallbacks:     a.fallbacks,
		sources:       a.sources,
		migrations:    a.migrations,
		banQueue:      a.banQueue,
		checkSettings: a.settings.fileChecker(),
	})
	a.relayHandler = relayHandler

	// Join restores the last known state of each watched file, so it needs their list before the first call of configure.
	a.sources.SetWatchedFiles(a.settings.clusterWatchedFiles(a.node.Name()))
	a.coordinator = a.sources.Join(config.Service, a.board)
	return config
}

func (a *fullAgent) configure(postfix *mta.Settings) {
	settings := a.currentSettings()
	a.saveAliases(postfix.Aliases)
	a.tableJobs.configure(settings)
	a.sources.Configure(settings.sourceTables(a.dbSettings), settings.postfixConfig)
	a.fallbacks.Refresh()
	postfix.Copies = a.fallbacks

	// The syncer tracks the state of each watched file, and the node lists the files in its status.
	watched := settings.clusterWatchedFiles(a.node.Name())
	a.sources.SetWatchedFiles(watched)
	a.node.SetWatchedFiles(watched)
}

func (a *fullAgent) jobs() []func(context.Context) {
	return []func(context.Context){
		a.commitBans,
		a.staleness.Run,
		a.fallbacks.Run,
		a.watchServerTables,
		a.rehearser.Run,
		a.checkAdoptedFiles,
		a.coordinator.Run,
		a.dbWatcher.Run,
		a.runTableJobs,
		a.reloads.Run,
		a.publishManualReloads,
		a.keepStandbyCopy,
		a.clearOutages,
	}
}

func (a *fullAgent) commitBans(ctx context.Context) {
	a.banQueue.Run(ctx, func(ctx context.Context, change bans.Change) (api.BanReply, error) {
		return bans.Commit(ctx, a.service.Session(auth.Operator()), change)
	})
}

func (a *fullAgent) prepareOwnSockets(ctx context.Context) {
	a.staleness.Prepare(ctx, staleness.OwnSockets)
}

func (a *fullAgent) prepareFrontEnd(ctx context.Context, frontEnd *master.FrontEnd) {
	a.noteFrontEnd(frontEnd.Hello)
	a.dbWatcher.Receive(frontEnd.TableFiles)
	if !frontEnd.Write {
		a.staleness.Prepare(ctx, frontEnd.ConfigDir)
	}
}

func (a *fullAgent) featureWarnings() []api.Warning {
	return slices.Concat(a.migrations.Warnings(), a.reloads.Advice())
}

func (a *fullAgent) addStatus(status *api.Status) {
	a.staleness.AddTo(status)
	a.fallbacks.AddTo(status)
	a.addFailingTables(status)
	a.coordinator.SummarizeOutages(status, a.staleness.EffectOf)
	a.addDependencies(status)
	status.Mirrors = a.mirrorStates()
	status.Sources = a.sources.States()
}

func (a *fullAgent) tableUses(node, table string) []api.TableUse {
	return a.fallbacks.TableUses(node, table)
}

// requestParts are the parts of a running agent that the features use to serve requests. Any but relays and postfix may be nil.
type requestParts struct {
	relays        *site.Site
	postfix       *mta.Host
	staleness     *staleness.Guard
	fallbacks     *fallbacks.Keeper
	sources       *sourcesync.Syncer
	migrations    adopted.Tracker
	banQueue      *bans.Queue
	checkSettings func() []error
}

// withFeatures builds the service with the advisers of all features. It returns the configuration of a server with that service and
// their routes, and the handler for the questions of other relays.
func withFeatures(core service.Config, parts requestParts) (server.Config, cluster.Handler) {
	reporter := adopted.Reporter{Tracker: parts.migrations}
	reloads := mirror.ManualReloads{Board: core.Board}
	reviewer := review.New(review.Config{
		Node:          tables.Node{Node: core.Node},
		Site:          parts.relays,
		Postfix:       parts.postfix,
		Logger:        core.Logger,
		Staleness:     parts.staleness,
		Fallbacks:     parts.fallbacks,
		Auditors:      []review.Auditor{reporter.Audit, helpdesk.AuditClosedMailboxes(parts.relays)},
		CheckSettings: parts.checkSettings,
	})

	core.Advisers = []service.NewAdviser{
		service.WarnAfterCommit(reloads.Warnings),
		service.WarnAfterCommit(reporter.IgnoredChangeWarnings),
		reviewer.Advise,
		helpdesk.AdviseOnEffects(parts.relays),
		helpdesk.AdviseOnClosedMailboxes(parts.relays, core.Logger),
		validation.Advise(parts.relays),
	}
	if parts.sources != nil {
		core.Advisers = append(core.Advisers, fallbacks.AdviseOnForcedDeletions(parts.sources.HasOriginalAnywhere))
	}
	endpoints := []apiv1.Endpoints{
		reviewer.Endpoints(reporter.Warnings),
		helpdesk.Endpoints(parts.relays),
		bans.Endpoints(parts.banQueue, reloads.Warnings),
		reporter.Endpoints(),
	}
	pages := func(g *gate.Gate) http.Handler {
		return console.NewHandler(g, console.Config{
			NodeName:              core.Node.Name,
			Logger:                core.Logger,
			Relays:                parts.relays,
			Reviewer:              reviewer,
			IgnoredChangeWarnings: reporter.IgnoredChangeWarnings,
		})
	}
	config := server.Config{Service: service.New(core), Logger: core.Logger, Endpoints: endpoints, Pages: pages}
	return config, reviewer.RelayHandler()
}

// NewServerConfig gives a node that runs outside an agent the same advisers and routes. A nil postfix means the default instance.
// It exists for the deprecated package ops, and other modules cannot name its types.
func NewServerConfig(core service.Config, postfix *mta.Host) server.Config {
	postfix = cmp.Or(postfix, &mta.Host{})
	core.Logger = cmp.Or(core.Logger, slog.New(slog.DiscardHandler))
	core.Board = board.Open(core.Node, "", core.Logger)
	relays := site.New(site.Config{Node: core.Node, Board: core.Board, Postfix: postfix})
	core.Relays = relays
	config, _ := withFeatures(core, requestParts{relays: relays, postfix: postfix})
	return config
}

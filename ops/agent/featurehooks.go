package agent

// This file passes the events of a running agent on to its features, all of which exist by then. A front end is the process that master(8)
// starts in place of proxymap(8), and that passes its sockets to the agent.

import (
	"cmp"
	"context"
	"slices"
	"time"

	"postraft/fsm"
	"postraft/ops/agent/config"
	"postraft/ops/api"
	"postraft/ops/bans"
	"postraft/ops/host/task"
	"postraft/ops/relays/mta"
	"postraft/ops/service/auth"
	"postraft/ops/staleness"
	"postraft/proxy/master"
)

// migrationCheckInterval is how often the agent compares this relay with its migration.
const migrationCheckInterval = 2 * time.Second

// configure passes the reloadable settings to the features that keep them, at the start and after each reload. It also lets the agent's
// own lookups, as for "postraft route", use the fallback copies of databases.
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
		f.restarts.Load().Run,
		f.caches.Run,
		f.commitBans,
		f.checkMigrations,
		f.migrations.WatchOriginals,
		f.migrations.MergeEdits,
		f.createLastTables,
		f.watchedFiles.Run,
		f.standby.Run,
		f.connections.Run,
	}
}

// awaitLocalFiles waits until the mirrors and the restart stamp have the changes up to a log index, and returns how many do not.
func (f *features) awaitLocalFiles(ctx context.Context, applied *fsm.State, index uint64) (behind int) {
	behind = f.mirrors.Await(ctx, applied, index)
	if restarts := f.restarts.Load(); restarts != nil && !restarts.Await(ctx, index) {
		behind++
	}
	return behind
}

// commitBans writes the queued bans to the cluster, with an operator's rights, until ctx ends.
func (f *features) commitBans(ctx context.Context) {
	f.banQueue.Run(ctx, func(ctx context.Context, change bans.Change) (api.BanReply, error) {
		return bans.Commit(ctx, f.core.service.Session(auth.Operator()), change)
	})
}

// checkMigrations keeps comparing this relay with what "postraft adopt" has set up, until ctx ends.
func (f *features) checkMigrations(ctx context.Context) {
	f.migrations.CheckPeriodically(ctx, cmp.Or(f.core.options.WatchPoll, migrationCheckInterval))
}

// createLastTables keeps creating the empty tables that "postraft adopt" has put into main.cf, if they are missing, until ctx ends. It is a
// job of its own, because a write can wait for a leader.
func (f *features) createLastTables(ctx context.Context) {
	interval := cmp.Or(f.core.options.WatchPoll, migrationCheckInterval)
	task.Every(ctx, interval, func() { f.migrations.CreateLastTables(ctx, f.core.service) })
}

// prepareOwnSockets waits briefly until the agent knows which lookups on its own sockets can reject a recipient.
func (f *features) prepareOwnSockets(ctx context.Context) {
	f.staleness.Prepare(ctx, staleness.OwnSockets)
}

// prepareFrontEnd tells the features of a front end that has just connected, before its lookups are answered.
func (f *features) prepareFrontEnd(ctx context.Context, frontEnd *master.FrontEnd) {
	f.connections.AddFrontEnd(ctx, frontEnd)
	f.standby.NoteFrontEnd()
	f.databases.ReceiveFiles(frontEnd.TableFiles)
	// The write service is for Postfix's caches, so it need not wait for the rule about unknown recipients.
	if !frontEnd.Write {
		f.staleness.Prepare(ctx, frontEnd.ConfigDir)
	}
}

// canEndStandby reports whether the agent may take over from a front end that has been answering in its place.
func (f *features) canEndStandby() bool {
	return f.standby.CanEnd()
}

func (f *features) featureWarnings() []api.Warning {
	return slices.Concat(f.migrations.Warnings(), f.mirrors.Warnings(), f.caches.Warnings())
}

// addStatus completes the status. The databases follow the stale tables, because they summarize the warnings about those.
func (f *features) addStatus(status *api.Status) {
	f.staleness.AddTo(status)
	f.databases.AddTo(status)
	f.connections.AddTo(status)
	status.Mirrors = f.mirrors.States()
}

func (f *features) hasRestartedSMTPD(configDir string, after time.Time) bool {
	return f.restarts.Load().HasRestarted(configDir, after)
}

// tableUses reports if a raft table is answering in place of a database, so that nobody drops it.
func (f *features) tableUses(node, table string) []api.TableUse {
	return f.databases.Fallbacks().TableUses(node, table)
}

package agent

// Each function in this file fills in the configuration of one feature, from the core of the agent and from the features in its arguments.
// None starts a goroutine. features.go calls them in order.

import (
	"path/filepath"

	"postraft/fsm"
	"postraft/ops/adopt/adopted"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/connection"
	"postraft/ops/mirror"
	"postraft/ops/source/database"
	"postraft/ops/source/filestate"
	"postraft/ops/staleness"
	"postraft/ops/staleness/smtpdrestart"
	"postraft/ops/standbycopy"
	"postraft/ops/watchedfiles"
)

// newDatabases returns what synchronizes tables from their sources, and prepares for outages of SQL and LDAP servers.
func newDatabases(core *agent) *database.Manager {
	return database.New(database.Config{
		Settings:        core.reloadable().ForDatabases(),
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
}

// newMirrors returns what writes raft tables to local files.
func newMirrors(core *agent) *mirror.Set {
	return mirror.NewSet(mirror.SetConfig{
		Settings:   core.reloadable().ForMirrors(),
		ReloadFile: core.fixed.ReloadFile,
		Postfix:    &core.postfix,
		Logger:     core.log,
		Warnings:   core.warnings,
	})
}

// newStalenessGuard returns what defers unknown recipients while a table may lack changes. It needs the node.
func newStalenessGuard(core *agent, databases *database.Manager, migrations *adopted.Monitor) *staleness.Guard {
	return staleness.New(staleness.Config{
		Node:            core.node.Node,
		Postfix:         &core.postfix,
		StaleImports:    databases.Syncer().StaleTables,
		EditedTables:    migrations.EditedTables,
		StaleForPostfix: databases.Fallbacks().StaleForPostfix,
		Mirrors:         core.mirroredTables,
		Fallbacks:       databases.Fallbacks().Copies,
		IsLoginRefused:  databases.Fallbacks().IsAnyLoginRefused,
		Policy:          func() staleness.Policy { return staleness.Policy(core.reloadable().StaleRecipients) },
		PreviousRun:     standbycopy.PreviousRun(core.fixed.Node.DataDir),
	})
}

// newRestarter returns what restarts smtpd(8) when a list of domains changes. It needs the node.
func newRestarter(core *agent, guard *staleness.Guard, mirrors *mirror.Set) *smtpdrestart.Restarter {
	return smtpdrestart.New(smtpdrestart.Config{
		Relay:          guard,
		Files:          &mirror.StampFiles{},
		Postfix:        &core.postfix,
		Warnings:       core.warnings,
		AwaitIndex:     core.node.FSM().WaitIndex,
		FailingMirrors: mirrors.FailingTables,
	})
}

// openMigrationMonitor returns what compares this relay with the record of "postraft adopt". It needs the node.
func openMigrationMonitor(core *agent, databases *database.Manager) *adopted.Monitor {
	runDir, _ := filepath.Abs(core.fixed.RunDir) // The agent has just created it, so the working directory exists.
	return adopted.Open(adopted.Config{
		Store:       adoptedfile.Store(core.fixed.Node.DataDir),
		RunDir:      runDir,
		Postfix:     &core.postfix,
		Board:       core.board,
		Logger:      core.log,
		Table:       core.currentTable,
		Settings:    func() adopted.Settings { return core.reloadable().ForMigrations() },
		Peers:       core.relays.OtherRelays,
		FailedEdits: databases.FailedEdits,
		Unwatched:   func() []string { return filestate.TablesWithFiles(databases.Syncer().Vanished()) },
		Usage:       core.relays.Usage,
	})
}

// newWatchedFiles returns what imports local files into raft tables. It needs the service, and attached databases.
func newWatchedFiles(core *agent, databases *database.Manager, migrations *adopted.Monitor) *watchedfiles.Set {
	return watchedfiles.NewSet(watchedfiles.Config{
		DataDir:     core.fixed.Node.DataDir,
		Node:        core.node.Node,
		Table:       core.currentTable,
		Service:     core.service,
		Syncer:      databases.Syncer(),
		Coordinator: databases.Coordinator(),
		Migrations:  migrations,
		Budget:      core.budget,
		Logger:      core.log,
		Warnings:    core.warnings,
		Poll:        core.options.WatchPoll,
	})
}

// newStandby returns what saves the tables for the time that the agent is down. It needs the proxymap server.
func newStandby(core *agent, databases *database.Manager, guard *staleness.Guard) *standbycopy.Manager {
	return standbycopy.NewManager(standbycopy.Config{
		DataDir:      core.fixed.Node.DataDir,
		RunDir:       core.fixed.RunDir,
		MaxStaleness: core.fixed.Node.MaxStaleness,
		Node:         core.node,
		Proxy:        core.proxy,
		Fallbacks:    databases.Fallbacks(),
		Staleness:    guard,
		Logger:       core.log,
		Warnings:     core.warnings,
	})
}

// newConnectionMonitor returns what reports whether Postfix really uses this agent. It needs the proxymap server.
func newConnectionMonitor(core *agent, standby *standbycopy.Manager) *connection.Monitor {
	return connection.New(connection.Config{
		Postfix: &core.postfix,
		Logger:  core.log,
		Mirrors: core.mirroredTables,
		Lookups: core.proxy.LookupsByInstance,
		IsReady: standby.CanEnd,
	})
}

// currentTable returns a table, or nil if it is missing or the node is still catching up.
func (a *agent) currentTable(name string) *fsm.Table {
	state, err := a.node.State()
	if err != nil {
		return nil
	}
	table, _ := state.Table(name)
	return table
}

package agent

import (
	"context"
	"time"

	"postraft/dict/source"
	"postraft/ops/internal/feature/database/dbsettings"
	"postraft/ops/sourcesync"
	"postraft/proxy"
	"postraft/proxy/postcmd"
)

// newSettingsStore returns the store of the settings of SQL and LDAP tables.
func (a *fullAgent) newSettingsStore() *dbsettings.Store {
	return dbsettings.NewStore(a.settings.Node.DataDir, func(d source.Duplicate) bool {
		return a.currentSettings().isFromMigration(d)
	})
}

// newDBWatcher returns what puts the edits of Postfix's files for SQL and LDAP tables into effect.
func (a *fullAgent) newDBWatcher() *dbsettings.Watcher {
	return dbsettings.NewWatcher(dbsettings.Config{
		Store:    a.dbSettings,
		Logger:   a.log,
		Warnings: a.warnings,
		Sources:  a.sourcesByTable,
		Test: func(ctx context.Context, candidates []source.Source) []error {
			postfix := postcmd.Commands(a.currentSettings().postfixConfig)
			tester := dbsettings.Tester{Find: sourcesync.PostmapFinder(postfix), Budget: a.budget}
			return tester.Test(ctx, candidates)
		},
		IsFailing: func(table string) bool { return a.coordinator.IsReaderFailing(table) }, // The coordinator is created later.
		UseOf:     func(table string) proxy.CopyUse { return a.fallbacks.UseOf(table) },
		NoteWorkingLogin: func(ctx context.Context, table, login string, answered time.Time) {
			a.coordinator.NoteWorkingLogin(ctx, table, login, answered)
		},
	})
}

// sourcesByTable returns the sources of this node, with their settings in effect.
func (a *fullAgent) sourcesByTable() map[string]source.Source {
	sources := map[string]source.Source{}
	for _, table := range a.currentSettings().sourceTables(a.dbSettings) {
		sources[table.Table] = table.Source
	}
	return sources
}

// unusableSources returns api.AgentConfiguration.UnusableSources. It does not contact a server.
func (a *fullAgent) unusableSources() map[string]string {
	causes := map[string]string{}
	for table, from := range a.sourcesByTable() {
		if !from.IsServer() && !from.IsFallback() {
			continue
		}
		if err := from.Check(); err != nil {
			causes[table] = err.Error()
		}
	}
	return causes
}

// checkSources returns an error for each source that an agent with these settings could not read. It does not contact a server.
func (s *Settings) checkSources() []error {
	var errs []error
	for _, table := range s.sourceTables(dbsettings.NewStore(s.Node.DataDir, s.isFromMigration)) {
		if err := table.Source.Check(); err != nil {
			errs = append(errs, err)
		}
	}
	return errs
}

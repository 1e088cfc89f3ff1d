package database

// This file checks the settings of this node's sources. A source is what a raft table is synchronized from, such as the query in
// mysql:/etc/postfix/alias.cf. There are two checks: UnusableSources only parses the settings, and testSources tries them on the server.

import (
	"context"

	"postraft/ops/source"
	"postraft/ops/source/dbsettings"
	"postraft/ops/source/sourcesync"
	"postraft/proxy/postcmd"
)

// sourcesByTable returns the sources of this node, with their settings in effect.
func (m *Manager) sourcesByTable() map[string]source.Source {
	sources := map[string]source.Source{}
	for _, table := range m.settings.Load().sourceTables(m.store) {
		sources[table.Table] = table.Source
	}
	return sources
}

// UnusableSources says why the settings of SQL and LDAP sources are unusable, by raft table. It does not contact a server.
func (m *Manager) UnusableSources() map[string]string {
	causes := map[string]string{}
	for table, from := range m.sourcesByTable() {
		if !from.IsServer() && !from.IsFallback() {
			continue
		}
		if err := from.Check(); err != nil {
			causes[table] = err.Error()
		}
	}
	return causes
}

// testSources tries edited sources on their servers, and returns an error or nil for each.
func (m *Manager) testSources(ctx context.Context, candidates []source.Source) []error {
	postfix := postcmd.Commands(m.settings.Load().PostfixConfig)
	tester := dbsettings.Tester{Find: sourcesync.PostmapFinder(postfix), Budget: m.config.Budget}
	return tester.Test(ctx, candidates)
}

package agent

// This file has the agent's part in confirming misses. When "postraft adopt" replaces an SQL or LDAP table with a raft table and a source,
// the replaced table is called the original. The proxymap server asks it for each key that the raft table lacks, if proxy_read_maps
// approves it.

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/source"
	"postraft/ops/internal/postfix/mta"
	"postraft/ops/internal/task"
	"postraft/ops/sourcesync"
	"postraft/proxy"
)

// allTables stands for every table in the setting no_confirmation.
const allTables = "*"

// parseUnconfirmed parses one word of that setting.
func parseUnconfirmed(word string) (string, error) {
	if word == allTables {
		return word, nil
	}
	table := strings.TrimPrefix(dict.TrimProxy(word), dict.RaftType+":")
	return table, dict.CheckTableName(table)
}

// confirmedSources returns the sources whose misses are confirmed, by raft table. A source that the operator has defined is not among them,
// because Postfix may never have been able to use its file.
func (a *agent) confirmedSources() map[string]source.Source {
	settings := a.tableJobs.currentSettings()
	sources := map[string]source.Source{}
	for _, t := range settings.sourceTables(a.dbSettings) {
		isFromMigration := slices.ContainsFunc(settings.migratedSources, func(listed sourcesync.Table) bool {
			return listed.Table == t.Table && listed.Setting == t.Setting
		})
		isTurnedOff := slices.Contains(settings.unconfirmed, t.Table) || slices.Contains(settings.unconfirmed, allTables)
		if isFromMigration && t.Source.IsServer() && !isTurnedOff {
			sources[t.Table] = t.Source
		}
	}
	return sources
}

// noConfirmationNotes returns a note if the setting no_confirmation names tables that have no original, which is usually a typing error.
func (a *agent) noConfirmationNotes() []string {
	settings := a.tableJobs.currentSettings()
	var unknown []string
	for _, table := range settings.unconfirmed {
		isMigrated := slices.ContainsFunc(settings.migratedSources, func(listed sourcesync.Table) bool {
			return listed.Table == table && listed.Source.IsServer()
		})
		if table != allTables && !isMigrated {
			unknown = append(unknown, table)
		}
	}
	if len(unknown) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("no_confirmation has no effect for %s, because no such raft table replaces an SQL or LDAP table on this relay; "+
		"for the names, run: postraft source list", strings.Join(unknown, ", "))}
}

// saveOriginals leaves the originals in the run directory, for a front end on standby.
func (a *agent) saveOriginals() {
	failure := task.Failure{Setting: "run_dir", Effect: "new entries on SQL and LDAP servers are not found while the agent is down"}
	a.warnings.Report(failure, proxy.SaveOriginals(a.settings.runDir, a.fallbacks.Originals()))
}

// unconfirmedNotes returns a note if an instance uses raft tables whose originals it does not approve, as after a migration by version 1.5.
func unconfirmedNotes(instance *mta.Instance) []string {
	var tables []string
	for _, use := range instance.Uses() {
		table := instance.RaftTable(use.Table)
		if instance.UnapprovedOriginalOf(table) != "" && !slices.Contains(tables, table) {
			tables = append(tables, table)
		}
	}
	if len(tables) == 0 {
		return nil
	}
	slices.Sort(tables)
	return []string{fmt.Sprintf("misses in %s are not confirmed with the server, so mail for a new address is rejected until the next sync; "+
		"run: postraft adopt --apply --repair --config-dir %s", strings.Join(tables, ", "), instance.Config.Dir())}
}

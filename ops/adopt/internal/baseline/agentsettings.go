package baseline

// A migration gives the agent settings in the file postraft-adopt.cf. A later run must know the existing settings, so that it can keep
// or remove them. This file finds two kinds:
//
//	alias = mysql:/etc/postfix/box.cf=box                  the agent answers lookups in that Postfix table from the raft table "box"
//	watch_file = lists=hash:/var/lib/mailman3/data/lists   the agent imports each change of that file into the raft table "lists"

import (
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
	"postraft/ops/postfix/cfedit"
)

// WatchSetting is the agent's setting for the files whose changes it imports.
const WatchSetting = "watch_file"

// RecordedAliases returns the aliases that earlier runs have given the agent.
func (b *Baseline) RecordedAliases() []api.Alias {
	var aliases []api.Alias
	for _, name := range slices.Sorted(maps.Keys(b.Record.Aliases)) {
		aliases = append(aliases, api.Alias{Name: name, Table: b.Record.Aliases[name]})
	}
	return aliases
}

// IsInSettingsFile reports whether a setting is in the file to which a migration writes. That is normally postraft-adopt.cf.
func (b *Baseline) IsInSettingsFile(setting observe.AgentSetting) bool {
	return b.Observed.FileHas(b.Observed.Agent.SettingsFile(), setting)
}

// IsWatchedHere reports whether this relay's agent watches a file for a raft table before this run.
func (b *Baseline) IsWatchedHere(raftTable string) bool {
	agent := b.Observed.Agent
	_, isConfigured := b.WatchSettingOf(raftTable)
	isReported := slices.Contains(agent.Watchers[raftTable], agent.Status.Name) // The operator may have set it in postraft.cf.
	return isConfigured || isReported
}

// WatchSettingOf returns the setting with which an earlier migration has made the agent watch a file for a raft table.
func (b *Baseline) WatchSettingOf(raftTable string) (setting observe.AgentSetting, exists bool) {
	path := b.Observed.Agent.AdoptFile // postraft-adopt.cf
	settings := cfedit.ParseMain(b.Observed.Files[path])
	for _, value := range settings.Members(WatchSetting) { // The setting is a list, with one member for each file.
		if watchedRaftTable(value) == raftTable {
			return observe.AgentSetting{Name: WatchSetting, Value: value}, true
		}
	}
	return observe.AgentSetting{}, false
}

// watchedRaftTable returns the raft table in one member of watch_file. It returns "lists" for each of these forms:
//
//	lists=/etc/lists
//	{lists=/etc/mailing lists}   the braces protect white space
//	aliases:lists=/etc/lists     the prefix says that the file has the format of aliases(5), and is not part of the name
func watchedRaftTable(value string) string {
	table, _, _ := strings.Cut(dict.Unbrace(value), "=")
	return strings.TrimPrefix(table, dict.TypeAliases+":")
}

package baseline

// A migration gives the agent settings in the file postraft-adopt.cf. This file says which of them the agent has from earlier runs:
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
	"postraft/ops/internal/postfix/cfedit"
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

// IsInSettingsFile reports whether postraft-adopt.cf has a setting.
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
	for _, value := range cfedit.ParseMain(b.Observed.Files[b.Observed.Agent.AdoptFile]).Members(WatchSetting) {
		table, _, _ := strings.Cut(dict.Unbrace(value), "=")
		if strings.TrimPrefix(table, dict.TypeAliases+":") == raftTable {
			return observe.AgentSetting{Name: WatchSetting, Value: value}, true
		}
	}
	return observe.AgentSetting{}, false
}

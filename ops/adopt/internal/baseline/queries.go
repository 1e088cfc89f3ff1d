package baseline

import (
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
	"postraft/ops/internal/feature/adopted"
	"postraft/ops/internal/postfix/cfedit"
)

// This file answers questions about earlier migrations, from their record and from the agent's files. It changes nothing.
//
// The original of a raft table is the table that it has replaced, such as hash:/etc/postfix/virtual for proxy:raft:virtual. With an alias,
// main.cf keeps the name of the original, and the agent answers for that name from the raft table.

// WatchSetting is the agent's setting for the files whose changes it imports.
const WatchSetting = "watch_file"

// OriginalFor returns the table that should replace a raft table in a parameter, as main.cf would spell it, or "" if that is unknown.
func (b *Baseline) OriginalFor(parameter, raftTable string) string {
	for table, name := range b.wishes.Names {
		if name == raftTable {
			return table
		}
	}
	return b.Record.OriginalAnywhere(parameter, raftTable)
}

// OriginalOf returns the expanded type:name of an original table.
func (b *Baseline) OriginalOf(replacement adopted.Replacement) string {
	table, _ := b.Settings.Expand(replacement.Original)
	return dict.TrimProxy(table)
}

// ReplacedOriginal takes a type:name under which Postfix gets a raft table: its own, that of its mirror, or an alias. It returns that raft
// table and its original. The original is zero if it is not known, or if the name stands for no raft table.
func (b *Baseline) ReplacedOriginal(table string) (raftTable string, original dict.Name) {
	if aliased := b.Record.Aliases[table]; aliased != "" {
		original, _ = dict.ParseName(table)
		return aliased, original
	}
	raftTable, isRaft := strings.CutPrefix(table, dict.RaftType+":")
	if !isRaft {
		raftTable = b.Record.Mirrors[table]
	}
	const anyParameter = ""
	expanded, _ := b.Settings.Expand(b.OriginalFor(anyParameter, raftTable))
	original, err := dict.ParseName(dict.TrimProxy(expanded))
	if err != nil {
		return raftTable, dict.Name{}
	}
	return raftTable, original
}

// TrackedOriginals returns the files that Postfix should no longer read, as far as the agent knows them.
func (b *Baseline) TrackedOriginals() []adopted.Original {
	originals, _ := adopted.Store(b.Observed.Agent.DataDir).Originals() // Steps warns if the list cannot be read.
	return slices.DeleteFunc(originals, func(o adopted.Original) bool { return o.IsRetired })
}

// HasMigrated reports whether an earlier run has migrated the table or raft table with this name.
func (b *Baseline) HasMigrated(name string) bool {
	return slices.ContainsFunc(b.Record.Replacements, func(replacement adopted.Replacement) bool {
		return name == replacement.RaftTable || dict.TrimProxy(name) == b.OriginalOf(replacement)
	})
}

// NamesMigrated reports whether a word is the name of a raft table that an earlier run has migrated, or of its original.
func (b *Baseline) NamesMigrated(word, raftTable string) bool {
	return word == raftTable || slices.ContainsFunc(b.Record.Replacements, func(replacement adopted.Replacement) bool {
		return replacement.RaftTable == raftTable && dict.TrimProxy(word) == b.OriginalOf(replacement)
	})
}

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

// DifferencesFromRecord returns what has been undone of an earlier migration, if there was one.
func (b *Baseline) DifferencesFromRecord(aliases []api.Alias) []adopted.Difference {
	record := b.Observed.Record
	live := b.Live(aliases)
	wasAgentAsked := b.Mirrors != nil
	if !wasAgentAsked {
		// The agent's settings are unknown, so they are assumed to be as recorded.
		live.Mirrors = record.Mirrors
		live.Aliases = record.Aliases
	}
	if !live.IsMigrated(record) {
		return nil
	}
	return adopted.Compare(record, live)
}

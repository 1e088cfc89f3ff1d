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

// This file answers questions about earlier migrations, from the agent's files and from the record, in which each migration lists its
// changes. It changes nothing. One migrated table has several names:
//
//	raft table    virtual                                  its name in the cluster
//	original      hash:/etc/postfix/virtual                the table that it has replaced
//	spelling      proxy:hash:$config_directory/virtual     the original as it was written in main.cf
//
// Postfix gets its entries under a served name, which is one of these:
//
//	its own       raft:virtual
//	a mirror      hash:/var/lib/postraft-mirrors/virtual   a local file that the agent keeps equal to the raft table
//	an alias      mysql:/etc/postfix/virtual.cf            the name of an original, for which the agent answers from the raft table

// WatchSetting is the agent's setting for the files whose changes it imports.
const WatchSetting = "watch_file"

// OriginalSpelling returns the text that should replace a raft table in a parameter, or "" if that is unknown. The operator's --name takes
// precedence over the record.
func (b *Baseline) OriginalSpelling(parameter, raftTable string) string {
	for table, name := range b.wishes.Names {
		if name == raftTable {
			return table
		}
	}
	return b.Record.OriginalAnywhere(parameter, raftTable)
}

// ExpandOriginal returns the type:name of the original in an entry of the record, without "proxy:".
func (b *Baseline) ExpandOriginal(replacement adopted.Replacement) string {
	return dict.TrimProxy(b.expandIfPossible(replacement.Original))
}

// expandIfPossible replaces each $name in a text by its value. A text with a condition, such as ${stress?a}, is returned as it is.
func (b *Baseline) expandIfPossible(text string) string {
	expanded, _ := b.Settings.Expand(text)
	return expanded
}

// ResolveServedName returns the raft table behind a served name, and its original. The original is zero if it is not known, or if the name
// stands for no raft table.
func (b *Baseline) ResolveServedName(served string) (raftTable string, original dict.Name) {
	if aliased := b.Record.Aliases[served]; aliased != "" {
		return aliased, parseNameOrZero(served)
	}
	raftTable, isRaft := strings.CutPrefix(served, dict.RaftType+":")
	if !isRaft {
		raftTable = b.Record.Mirrors[served]
	}
	const anyParameter = ""
	expanded := b.expandIfPossible(b.OriginalSpelling(anyParameter, raftTable))
	return raftTable, parseNameOrZero(dict.TrimProxy(expanded))
}

func parseNameOrZero(table string) dict.Name {
	name, err := dict.ParseName(table)
	if err != nil {
		return dict.Name{}
	}
	return name
}

// TrackedOriginals returns the files that Postfix should no longer read, as far as the agent knows them.
func (b *Baseline) TrackedOriginals() []adopted.Original {
	originals, err := adopted.Store(b.Observed.Agent.DataDir).Originals()
	if err != nil {
		return nil // A plan can do without the list. Package importer reads it too, and reports the error.
	}
	return slices.DeleteFunc(originals, func(o adopted.Original) bool { return o.IsRetired })
}

// HasMigrated reports whether an earlier run has migrated the table or raft table with this name.
func (b *Baseline) HasMigrated(name string) bool {
	return slices.ContainsFunc(b.Record.Replacements, func(replacement adopted.Replacement) bool {
		return name == replacement.RaftTable || dict.TrimProxy(name) == b.ExpandOriginal(replacement)
	})
}

// RefersToRaftTable reports whether a word from the command line means the given raft table, by its own name or by that of its original.
func (b *Baseline) RefersToRaftTable(word, raftTable string) bool {
	return word == raftTable || slices.ContainsFunc(b.Record.Replacements, func(replacement adopted.Replacement) bool {
		return replacement.RaftTable == raftTable && dict.TrimProxy(word) == b.ExpandOriginal(replacement)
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
	record := b.Observed.Record // This is the record as it is stored. b.Record has been corrected, which could hide a difference.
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

package fallbacks

import (
	"maps"
	"slices"

	"postraft/dict/fallback"
	"postraft/ops/source"
)

// Originals implements proxy.Config.Catalog.
func (k *Keeper) Originals() fallback.Originals {
	return k.current.Load().originals
}

func (k *Keeper) addOriginals(next *snapshot, previous fallback.Originals) {
	next.originals = fallback.Originals{}
	for raftTable, src := range k.parts.Relay.MigratedSources() {
		// A migration writes the agent's version of Postfix's file beside it, such as alias.cf.postraft. That duplicate names the original.
		duplicate, hasOriginal := src.Duplicate()
		if !hasOriginal {
			continue
		}
		settings, err := k.describeOriginal(raftTable, src, duplicate)
		if err != nil {
			// Settings that the agent cannot use may still work for Postfix. Their query is unknown, so it shares no answers.
			settings.Server = previous[raftTable].Server
		}
		next.originals[raftTable] = fallback.Original{
			Name:        duplicate.Original.String(),
			Server:      settings.Server,
			HasMirror:   k.parts.Relay.HasMirror(raftTable),
			IsEmptied:   k.parts.Relay.IsEmptied(raftTable),
			IsShareable: settings.IsShareable,
		}
	}
}

// describeOriginal returns the server to which Postfix's query for an original goes, and whether identical lookups may share its answers.
//
// Package source computes both only for a fallback copy. So this function asks it about a copy with the same settings, which does not
// exist. That also gives all tables of one server the same name for it, and thus one circuit breaker.
func (k *Keeper) describeOriginal(raftTable string, src source.Source, duplicate source.Duplicate) (fallback.Copy, error) {
	settings, err := src.Store.SettingsOf(duplicate)
	if err != nil {
		return fallback.Copy{}, err
	}
	return k.descriptions.describe(raftTable, source.AsFallback(duplicate.Original, settings))
}

// standIns describes the raft tables that can answer in place of a server: the fallback copies, and those that have an original.
func (k *Keeper) standIns() []fallback.Copy {
	all := slices.Collect(maps.Values(k.Copies()))
	for raftTable, original := range k.Originals() {
		all = append(all, original.StandIn(raftTable))
	}
	return all
}

// ServerTables returns the SQL or LDAP table for which each of those raft tables can answer, by raft table.
func (k *Keeper) ServerTables() map[string]string {
	tables := map[string]string{}
	for name, c := range k.Copies() {
		tables[c.RaftTable] = name
	}
	for raftTable, original := range k.Originals() {
		tables[raftTable] = original.Name
	}
	return tables
}

// standInOf describes the raft table that can answer for an SQL or LDAP table. It returns the zero value if there is none.
func (k *Keeper) standInOf(table string) fallback.Copy {
	for raftTable, original := range k.Originals() {
		if original.Name == table {
			return original.StandIn(raftTable)
		}
	}
	return k.Copies()[table]
}

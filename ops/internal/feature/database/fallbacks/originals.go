package fallbacks

// This file describes the originals of a relay. An original is the SQL or LDAP table that a migration has replaced with a raft table and its
// source, as mysql:/etc/postfix/alias.cf is replaced with raft:alias. A source is the query from which a raft table is synchronized.
// Postfix gets the answers of the original, and the raft table stands in for it while its server fails, just as a fallback copy does.

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"postraft/dict/fallback"
	"postraft/dict/source"
	"postraft/ops/api"
)

// failureWarningDelay is how long an original may fail before the status has a warning.
const failureWarningDelay = 5 * time.Second

// failureReason says why a table is stale. Postfix's own clients avoid a host that has failed, even if it is back. They also keep an
// old password for as long as their process runs.
const failureReason = "the server of %s does not answer on this relay; see the mail log; " +
	"Postfix tries again each minute; if you have edited that file, run: postfix reload"

// Originals implements proxy.Confirmer.
func (k *Keeper) Originals() fallback.Originals {
	return k.current.Load().originals
}

// readOriginals describes the original of each migrated source.
func (k *Keeper) readOriginals(previous fallback.Originals) fallback.Originals {
	originals := fallback.Originals{}
	for raftTable, src := range k.config.MigratedSources() {
		// The duplicate is the agent's version of Postfix's file, such as alias.cf.postraft. A source that was defined by hand has none.
		duplicate, hasOriginal := src.Duplicate()
		if !hasOriginal {
			continue
		}
		// An original whose settings are unusable for the agent may still work for Postfix. Its query is unknown, so it shares no answers.
		original := fallback.Original{
			Name:      duplicate.Original.String(),
			Server:    previous[raftTable].Server,
			HasMirror: k.config.HasMirror(raftTable),
			IsEmptied: k.config.IsEmptied(raftTable),
		}
		if asCopy, err := queryAsCopy(src, duplicate); err == nil {
			original.Server = asCopy.Server
			original.IsShareable = asCopy.IsShareable
		}
		originals[raftTable] = original
	}
	return originals
}

// queryAsCopy finds out which server Postfix's query for a source goes to, and whether its answers may be shared.
//
// Package source computes both only for a fallback copy, which stores the answers of a table that stays on its server. So this function
// describes the same settings as such a copy. That also gives all tables of one server the same Server, and thus one circuit breaker.
func queryAsCopy(src source.Source, duplicate source.Duplicate) (fallback.Copy, error) {
	settings, err := src.Store.SettingsOf(duplicate)
	if err != nil {
		return fallback.Copy{}, err
	}
	asCopy, err := source.Parse("fallback:" + duplicate.Original.String())
	if err != nil {
		return fallback.Copy{}, err
	}
	asCopy.Text = string(settings)
	const noRaftTable = "" // The copy does not exist.
	return asCopy.FallbackCopy(noRaftTable)
}

// standIns describes the raft tables that can answer in place of a server: the fallback copies, and those that have an original.
func (k *Keeper) standIns() []fallback.Copy {
	all := slices.Collect(maps.Values(k.Copies()))
	for raftTable, original := range k.Originals() {
		all = append(all, original.StandIn(raftTable))
	}
	return all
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

// SetUnapproved names the raft tables whose originals some Postfix instance cannot use, because its proxy_read_maps lacks them.
func (k *Keeper) SetUnapproved(raftTables []string) {
	k.unapproved.Store(&raftTables)
}

// HasOriginal reports whether all lookups of this host in a raft table go to its original, as long as that works. It does not block.
func (k *Keeper) HasOriginal(raftTable string) bool {
	original, exists := k.Originals()[raftTable]
	unapproved := k.unapproved.Load()
	return exists && !original.HasMirror && unapproved != nil && !slices.Contains(*unapproved, raftTable)
}

// StaleForPostfix takes the raft tables that may lack changes, and returns those on which Postfix depends. So it leaves out a table whose
// server answers, and adds one whose server fails. Both lists are sorted by name.
func (k *Keeper) StaleForPostfix(lagging []api.StaleTable) []api.StaleTable {
	stale := slices.DeleteFunc(slices.Clone(lagging), func(state api.StaleTable) bool { return k.isAnsweredByServer(state.Table) })
	for raftTable, original := range k.Originals() {
		// The failure of a sync says more, because it has the server's error.
		isListed := slices.ContainsFunc(stale, func(state api.StaleTable) bool { return state.Table == raftTable })
		start, isFailing := k.outageOf(original.StandIn(raftTable))
		if isFailing && !isListed {
			stale = append(stale, api.StaleTable{
				Table:     raftTable,
				Reason:    fmt.Sprintf(failureReason, original.Name),
				Since:     start.UTC(),
				Transient: time.Since(start) < failureWarningDelay,
			})
		}
	}
	slices.SortFunc(stale, func(a, b api.StaleTable) int { return strings.Compare(a.Table, b.Table) })
	return stale
}

// isAnsweredByServer reports whether Postfix gets the answers for a raft table from its original. Once the reader has failed, only a later
// answer shows that the server works for Postfix.
func (k *Keeper) isAnsweredByServer(raftTable string) bool {
	standIn := k.Originals()[raftTable].StandIn(raftTable)
	if _, isFailing := k.outageOf(standIn); isFailing || standIn.IsEmptied || !k.HasOriginal(raftTable) {
		return false
	}
	if !k.config.IsReaderFailing(raftTable) {
		return true
	}
	failingSince := k.readerOutages.last(raftTable)
	return !failingSince.IsZero() && k.config.UseOf(standIn).LastServerAnswer.After(failingSince)
}

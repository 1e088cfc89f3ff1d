package fallbacks

// This file describes the originals of a relay. An original is the SQL or LDAP table that a migration has replaced with a raft table and its
// source, as mysql:/etc/postfix/alias.cf is replaced with raft:alias. The proxymap server confirms each miss of the raft table with it.
// A source is the query from which a raft table is synchronized, and a miss is a key that the raft table lacks.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"postraft/dict/fallback"
	"postraft/dict/source"
	"postraft/ops/api"
)

// failureWarningDelay is how long an original may fail before the status has a warning.
const failureWarningDelay = 5 * time.Second

// unconfirmedReason says why a table is stale. Postfix's own clients avoid a host that has failed, even if it is back. They also keep an
// old password for as long as their process runs.
const unconfirmedReason = "its original %s does not answer on this relay; see the mail log; " +
	"Postfix tries again each minute; if you have edited that file, run: postfix reload"

// Originals implements proxy.Confirmer.
func (k *Keeper) Originals() fallback.Originals {
	return k.current.Load().originals
}

// readOriginals describes the original of each source whose misses are confirmed.
func (k *Keeper) readOriginals(previous fallback.Originals) fallback.Originals {
	originals := fallback.Originals{}
	for raftTable, src := range k.config.ConfirmedSources() {
		// The duplicate is the agent's version of Postfix's file, such as alias.cf.postraft. A source that was defined by hand has none.
		duplicate, hasOriginal := src.Duplicate()
		if !hasOriginal {
			continue
		}
		// An original whose settings are unusable for the agent may still work for Postfix. Its query is unknown, so it shares no answers.
		original := fallback.Original{Name: duplicate.Original.String(), Server: previous[raftTable].Server}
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

// A tableLocation says where the answers of an SQL or LDAP table are.
type tableLocation struct {
	raftTable string // the one that can answer in its place
	server    string // equal for the tables that are on the same hosts
}

// locate returns the location of a table that has a fallback copy, or is an original. For any other table, it returns the zero value.
func (k *Keeper) locate(table string) tableLocation {
	if c, hasCopy := k.Copies()[table]; hasCopy {
		return tableLocation{raftTable: c.Table, server: c.Server}
	}
	for raftTable, original := range k.Originals() {
		if original.Name == table {
			return tableLocation{raftTable: raftTable, server: original.Server}
		}
	}
	return tableLocation{}
}

// WithUnconfirmed adds to a list of stale tables those in which a miss could not be confirmed. It does not modify the list, and does not
// block.
func (k *Keeper) WithUnconfirmed(stale []api.StaleTable) []api.StaleTable {
	unconfirmed := k.config.UnconfirmedTables()
	if len(unconfirmed) == 0 {
		return stale
	}
	all := slices.Clone(stale)
	for table, failingSince := range unconfirmed {
		// The failure of a sync says more, because it has the server's error.
		if slices.ContainsFunc(stale, func(state api.StaleTable) bool { return state.Table == table }) {
			continue
		}
		if failingSince.IsZero() {
			failingSince = time.Now() // The original works again, so this state is about to end.
		}
		all = append(all, api.StaleTable{
			Table:     table,
			Reason:    fmt.Sprintf(unconfirmedReason, k.Originals()[table].Name),
			Since:     failingSince.UTC(),
			Transient: time.Since(failingSince) < failureWarningDelay,
		})
	}
	slices.SortFunc(all, func(a, b api.StaleTable) int { return strings.Compare(a.Table, b.Table) })
	return all
}

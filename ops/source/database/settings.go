package database

// When "postraft adopt" replaces mysql:/etc/postfix/alias.cf with raft:alias, it writes a source into postraft-adopt.cf. Postfix keeps
// getting the answers of the original while its server works.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"postraft/ops/source"
	"postraft/ops/source/dbsettings"
	"postraft/ops/source/sourcesync"
)

// AllTables stands for every table in Settings.NoConfirmation.
const AllTables = "*"

// Settings are the settings of a Manager that a reload can change.
type Settings struct {
	Sources        []sourcesync.Table // all sources of this node
	Intervals      []Interval
	NoConfirmation []string // the raft tables that answer without asking their originals, or AllTables

	// ListedInAdoptFile has all sources in postraft-adopt.cf. postraft.cf takes precedence if it has a source for the same raft table, so
	// only the others are in TakenFromAdoptFile, which is a subset of Sources.
	ListedInAdoptFile  []sourcesync.Table
	TakenFromAdoptFile []sourcesync.Table

	Mirrors       map[string]string // the raft tables that this host also writes to files, by the type:path of the file
	PostfixConfig string            // Postfix's configuration directory; empty means the default
}

// An Interval is the time between two syncs of a table.
type Interval struct {
	Table string // empty means every table without an interval of its own
	Every time.Duration
}

// Check returns an error for each source that an agent with these settings could not read. It does not contact a server.
func (s Settings) Check(dataDir string) []error {
	var errs []error
	for _, table := range s.sourceTables(dbsettings.NewStore(dataDir, s.isWrittenByAdopt)) {
		if err := table.Source.Check(); err != nil {
			errs = append(errs, err)
		}
	}
	return errs
}

// sourceTables returns the tables that are synchronized from a source, with their intervals and the store of their settings.
func (s Settings) sourceTables(store source.Store) []sourcesync.Table {
	intervals := map[string]time.Duration{}
	for _, interval := range s.Intervals {
		intervals[interval.Table] = interval.Every
	}
	tables := slices.Clone(s.Sources)
	for i := range tables {
		tables[i].Source.Store = store
		every := cmp.Or(intervals[tables[i].Table], intervals[""])
		tables[i].Every = cmp.Or(every, sourcesync.DefaultInterval)
		// The time that a command takes says little about its cost: it may call a service with a quota.
		tables[i].IsAdaptive = every == 0 && (tables[i].Source.IsServer() || tables[i].Source.IsFallback())
	}
	return tables
}

// isWrittenByAdopt reports whether "postraft adopt" has written a duplicate, and so can restore it. A duplicate is the agent's version of
// one of Postfix's SQL or LDAP files, such as alias.cf.postraft beside alias.cf.
func (s Settings) isWrittenByAdopt(d source.Duplicate) bool {
	return slices.ContainsFunc(s.TakenFromAdoptFile, func(t sourcesync.Table) bool {
		duplicate, _ := t.Source.Duplicate()
		return duplicate == d
	})
}

// sourcesWithOriginals returns the sources whose originals Postfix should use, by raft table. A source that the operator has defined
// is not among them, because Postfix may never have been able to use its file.
func (s Settings) sourcesWithOriginals(store source.Store) map[string]source.Source {
	sources := map[string]source.Source{}
	for _, t := range s.sourceTables(store) {
		isListed := slices.ContainsFunc(s.ListedInAdoptFile, func(listed sourcesync.Table) bool {
			return listed.Table == t.Table && listed.Setting == t.Setting
		})
		isTurnedOff := slices.Contains(s.NoConfirmation, t.Table) || slices.Contains(s.NoConfirmation, AllTables)
		if isListed && t.Source.IsServer() && !isTurnedOff {
			sources[t.Table] = t.Source
		}
	}
	return sources
}

// noConfirmationNotes returns a note if the setting no_confirmation names tables that have no original, which is usually a typing error.
func (s Settings) noConfirmationNotes() []string {
	var unknown []string
	for _, table := range s.NoConfirmation {
		hasOriginal := slices.ContainsFunc(s.ListedInAdoptFile, func(listed sourcesync.Table) bool {
			return listed.Table == table && listed.Source.IsServer()
		})
		if table != AllTables && !hasOriginal {
			unknown = append(unknown, table)
		}
	}
	if len(unknown) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("no_confirmation has no effect for %s, because no such raft table replaces an SQL or LDAP table on this relay; "+
		"for the names, run: postraft source list", strings.Join(unknown, ", "))}
}

package apply

// A migration tests each table under its live names, which are the names that main.cf and master.cf contain after the migration. For example,
// hash:/etc/postfix/nets can have two live names:
//
//	proxy:raft:nets                       the raft table itself
//	hash:/var/lib/postraft-mirrors/nets   its mirror: a local file that the agent keeps in sync with the raft table
//
// Each use has at most one live name. verifyraft.go makes the lookups.

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
)

// liveNames returns the live names of a table that need a test, sorted and without duplicates.
func liveNames(p *plan.Plan, t *plan.Table) []string {
	var names []string
	for _, use := range t.Uses {
		if name := liveName(p, t, use); name != "" {
			names = append(names, name)
		}
	}
	if t.Mirror != "" {
		names = append(names, t.Mirror)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// liveName returns the live name of one use, or "" if the use needs no test.
func liveName(p *plan.Plan, t *plan.Table, use *plan.Use) string {
	isCache := t.SkipsEntries || use.IsCache
	wasMigratedEarlier := t.MigratedTo != ""
	isMigratedNow := t.RaftTable != "" && use.StaysBecause == ""
	switch {
	case isCache:
		return "" // Postfix fills a cache itself, so the expected answers are unknown.
	case wasMigratedEarlier:
		return liveNameAfterEarlierMigration(t, use)
	case isMigratedNow:
		return p.NameIn(t, use)
	default:
		return "" // The use keeps its original table.
	}
}

// liveNameAfterEarlierMigration returns the live name of a use that already refers to a raft table or to a mirror. If this run replaces a
// mirror by its raft table, or the reverse, Use.UpgradedName contains the new text for the parameter.
func liveNameAfterEarlierMigration(t *plan.Table, use *plan.Use) string {
	isRenamed := use.UpgradedName != ""
	switch {
	case strings.HasPrefix(use.UpgradedName, observe.RaftPrefix):
		return use.UpgradedName
	case isRenamed:
		return t.Mirror // UpgradedName may list another table before the mirror, so it cannot be looked up.
	case t.Name.Type == dict.RaftType:
		return observe.RaftPrefix + t.MigratedTo
	default:
		return t.Name.String()
	}
}

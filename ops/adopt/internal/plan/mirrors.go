package plan

import (
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
)

// This file says which settings the agent needs for the mirrors of an instance:
//
//	mirror = nets=cidr:/var/lib/postraft-mirrors/nets
//
// Here "nets" is the raft table, and the rest is the target. Three lists of mirrors are compared:
//
//	Plan.Mirrors      those that the agent writes now, including any that the operator has set up by hand
//	Record.Mirrors    those that earlier migrations have set up, which are the only ones that may be removed
//	Table.Mirror      the one that a table needs after this migration

// mirrorSetting returns the agent's setting for the mirror of a table. Its prefix "aliases:" selects the format of aliases(5).
func (t *Table) mirrorSetting() observe.AgentSetting {
	text := t.AnsweredBy() + "=" + t.Mirror
	if t.needsAliasFormat() {
		text = dict.TypeAliases + ":" + text
	}
	return observe.AgentSetting{Name: "mirror", Value: text}
}

// needsAliasFormat reports whether the mirror of a table is written in the format of aliases(5).
func (t *Table) needsAliasFormat() bool {
	if t.Source != nil {
		return t.Source.Aliases
	}
	// The table was migrated earlier, and has not been loaded. So its use decides.
	mirrorType, _, _ := strings.Cut(t.Mirror, ":")
	isDatabase := dict.DatabaseSuffix(mirrorType) != ""
	return isDatabase && t.IsAliasTable()
}

// addMirrors asks for the mirrors that the agent lacks: those of the given tables, and those of tables that are already migrated.
func (b *builder) addMirrors(tables []*Table) {
	isAdded := map[string]bool{} // Postfix may already name both a raft table and its mirror.
	for _, t := range b.plan.Tables {
		raft := t.AnsweredBy()
		isNeeded := t.Mirror != "" && (t.MigratedTo != "" || slices.Contains(tables, t))
		isPresent := slices.ContainsFunc(b.plan.Mirrors, func(m api.MirrorState) bool {
			return m.Target == t.Mirror && m.Table == raft
		})
		if isNeeded && !isPresent && !isAdded[t.Mirror] {
			isAdded[t.Mirror] = true
			b.wanted.addSetting(t.mirrorSetting())
			b.wanted.Record.Mirrors[t.Mirror] = raft
		}
	}
	for _, m := range b.plan.MirrorsOfOldType {
		b.wanted.ObsoleteSettings = append(b.wanted.ObsoleteSettings, baseline.PossibleMirrorSettings(m.Table, m.Target)...)
	}
}

// ObsoleteMirrors returns the mirrors of earlier runs that nothing reads any more, because Postfix reads their watched originals again.
func (p *Plan) ObsoleteMirrors() []api.MirrorState {
	var mirrors []api.MirrorState
	for _, target := range slices.Sorted(maps.Keys(p.Record.Mirrors)) {
		raftTable := p.Record.Mirrors[target]
		isInUse := slices.ContainsFunc(p.Tables, func(t *Table) bool { return t.MigratedTo == raftTable })
		if p.Record.WatchedFiles[raftTable] != "" && !isInUse && otherInstanceNeeding(&p.Baseline, sharedMirror(target)) == "" {
			mirrors = append(mirrors, api.MirrorState{Table: raftTable, Target: target})
		}
	}
	return mirrors
}

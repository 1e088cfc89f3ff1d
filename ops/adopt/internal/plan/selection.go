package plan

import (
	"cmp"
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/usage"
	"postraft/ops/api"
)

// An operator can limit a migration with --only and --except. Each of their words names a table, its raft table, or a parameter that
// uses it. An unknown word is an error, so that a typing mistake cannot share a table that was meant to stay local.

// isNamedBy reports whether a word is the name of a table or of its raft table.
func (t *Table) isNamedBy(word string) bool {
	raftTable := cmp.Or(t.RaftTable, t.WatchedFor)
	return dict.TrimProxy(word) == t.Name.String() || raftTable != "" && word == raftTable
}

// matches reports whether a word selects a table. referrers is the result of Settings.Referrers.
func (t *Table) matches(word string, referrers map[string][]*observe.Parameter) bool {
	found := usage.Found{Name: t.Name, Uses: t.Uses}
	return t.isNamedBy(word) || found.Matches(word, referrers)
}

// matching returns the tables that a word selects.
func (p *Plan) matching(word string) []*Table {
	referrers := p.Settings.Referrers()
	return slices.DeleteFunc(slices.Clone(p.Tables), func(t *Table) bool { return !t.matches(word, referrers) })
}

// applySelection excludes the tables that the operator does not want to share. The record remembers --except until --only selects
// the table, so that a later run does not share a host's own table by accident. The other tables get the notes about their uses.
func (p *Plan) applySelection() error {
	chosen, err := p.resolveOnly()
	if err != nil {
		return err
	}
	p.Record.Excepted = slices.DeleteFunc(p.Record.Excepted, func(name string) bool { return chosen[findTable(p.Tables, name)] })
	for _, word := range p.Options.Except {
		if err := p.recordException(word); err != nil {
			return err
		}
	}

	for _, t := range p.Shared() {
		switch {
		case slices.Contains(p.Record.Excepted, t.Name.String()):
			t.exclude("kept local by --except", "to share it after all, use --only "+t.Name.String())
		case len(p.Options.Only) > 0 && !chosen[t]:
			t.exclude("not selected by --only", "")
		case p.Options.Repair && p.recordedName(t) == "":
			t.exclude("--repair migrates no further tables", "")
		default:
			t.addNotesOfUses()
		}
	}
	return nil
}

func (p *Plan) resolveOnly() (map[*Table]bool, error) {
	chosen := map[*Table]bool{}
	for _, word := range p.Options.Only {
		tables := p.matching(word)
		isRepeated := p.Options.Apply && p.HasMigrated(word)
		if len(tables) == 0 && !isRepeated {
			return nil, api.Errorf(api.Usage, "--only %s: no table or table parameter has this name", word)
		}
		for _, t := range tables {
			if t.isNamedBy(word) && t.StaysBecause != "" && t.WatchedFor == "" && !p.mayGetFallback(t) {
				return nil, api.Errorf(api.Usage, "--only %s: it cannot be shared: %s", word, t.StaysBecause)
			}
			chosen[t] = true
			t.isChosen = true
			t.wasExcepted = slices.Contains(p.Record.Excepted, t.Name.String())
			t.chosenByName = t.chosenByName || t.isNamedBy(word)
		}
	}
	return chosen, nil
}

// SelectionWarnings returns a warning for each word of Options.Only that is valid, but selects no table for the cluster. Call it after
// Load, which may exclude more tables.
func (p *Plan) SelectionWarnings() []string {
	var warnings []string
	for _, word := range p.Options.Only {
		tables := p.matching(word)
		for _, t := range p.Tables {
			if t.MigratedTo != "" && p.RefersToRaftTable(word, t.MigratedTo) {
				tables = append(tables, t)
			}
		}
		if slices.ContainsFunc(tables, p.isInCluster) {
			continue
		}
		why := "Postfix no longer uses that table"
		if len(tables) > 0 {
			why = fmt.Sprintf("%s stays local: %s", tables[0].ShownName(tables[0].Name), tables[0].StaysBecause)
		}
		warnings = append(warnings, fmt.Sprintf("--only %s selects no table to migrate; %s", word, why))
	}
	return warnings
}

// isInCluster reports whether the cluster has the entries of a table, or a fallback copy of them, after this run.
func (p *Plan) isInCluster(t *Table) bool {
	return t.AnsweredBy() != "" || t.WatchedFor != "" || t.Fallback != nil || p.HasRecordedFallback(t) || p.hasTableAlias(t)
}

// recordException records the tables that one word of Options.Except selects.
func (p *Plan) recordException(word string) error {
	tables := p.matching(word)
	if len(tables) == 0 && !p.HasMigrated(word) {
		return api.Errorf(api.Usage, "--except %s: no table or table parameter has this name", word)
	}
	local := slices.DeleteFunc(tables, func(t *Table) bool { return t.MigratedTo != "" || t.WatchedFor != "" })
	if len(local) == 0 {
		return api.Errorf(api.Usage, "--except %s: it is already migrated", word).
			Advise("migrate back with --leave, which writes the current entries to its file, and then repeat this command")
	}
	for _, t := range local {
		if (t.RaftTable != "" || p.mayGetFallback(t)) && !slices.Contains(p.Record.Excepted, t.Name.String()) {
			p.Record.Excepted = append(p.Record.Excepted, t.Name.String())
		}
	}
	return nil
}

// recordedName returns the raft table that should have replaced a table in one of its parameters, or "".
func (p *Plan) recordedName(t *Table) string {
	for _, replacement := range slices.Backward(p.Record.Replacements) {
		if replacement.IsUndone {
			continue
		}
		isInParameter := slices.ContainsFunc(t.Uses, func(u *Use) bool { return u.Parameter.String() == replacement.Parameter })
		if isInParameter && p.ExpandOriginal(replacement) == t.Name.String() {
			return replacement.RaftTable
		}
	}
	return ""
}

// IsNamedByOnly reports whether --only names a raft table that an earlier run has migrated, or its original.
func (p *Plan) IsNamedByOnly(raftTable string) bool {
	return slices.ContainsFunc(p.Options.Only, func(word string) bool { return p.RefersToRaftTable(word, raftTable) })
}

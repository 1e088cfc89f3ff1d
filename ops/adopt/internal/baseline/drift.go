package baseline

import (
	"slices"

	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/usage"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/postfix/cfedit"
)

// A template or a package upgrade can overwrite main.cf, and so bring back an original. That is called a drift. The original lacks all
// changes since the migration, so a plan must not depend on it.
//
// This file handles drifts in three steps:
//
//  1. The record, in which the migration has listed its changes, says that the raft table "virtual" has replaced hash:/etc/postfix/virtual.
//  2. findDrifts sees that main.cf on disk says virtual_alias_maps = hash:/etc/postfix/virtual.
//  3. undoDrifts writes virtual_alias_maps = proxy:raft:virtual to the baseline, which is the copy of main.cf from which a plan starts.

// A Drift is a use of an original table in a parameter that should have only its raft table.
type Drift struct {
	Table     *usage.Found // the original table
	Use       *usage.Use
	RaftTable string // the name of the raft table that it has displaced
}

// findDrifts returns the drifts of the baseline. If several raft tables have replaced one use over time, the latest counts.
func (b *Baseline) findDrifts(current migration.Live) []Drift {
	tablesByName := map[string]*usage.Found{}
	for _, t := range b.Scan() {
		tablesByName[t.Name.String()] = t
	}
	returned := current.ReturnedOriginals(b.Record)
	var found []Drift
	isFound := map[*usage.Use]bool{}
	for _, replacement := range slices.Backward(b.Record.ActiveReplacements()) {
		original := tablesByName[returned[replacement]]
		if original == nil {
			continue
		}
		for _, use := range original.Uses {
			isInParameter := use.Parameter.String() == replacement.Parameter && !use.IsInExpression()
			if isInParameter && !isFound[use] {
				isFound[use] = true
				found = append(found, Drift{Table: original, Use: use, RaftTable: replacement.RaftTable})
			}
		}
	}
	return found
}

// driftsToRepair returns the drifts whose raft tables are put back as they are. The others are planned like new tables.
func (b *Baseline) driftsToRepair() []Drift {
	if b.options.Replace {
		return nil // The operator wants the originals to be imported again.
	}
	if !b.options.Apply {
		// Somebody may have edited an original since its drift. Only --apply reports the edits that the raft table lacks, so any other
		// plan must compare the two tables again.
		return nil
	}
	current := b.CurrentConfiguration(b.Observed.Agent.Status.Aliases)
	if !current.IsMigrated(b.Record) {
		return nil
	}
	referrers := b.Settings.Referrers()
	return slices.DeleteFunc(b.findDrifts(current), func(drift Drift) bool {
		isAgentReachable := b.Observed.Agent.Err == nil
		isDropped := isAgentReachable && !b.Observed.Agent.HasTable(drift.RaftTable)
		return isDropped || drift.isOverruledBy(b.options, referrers)
	})
}

// isOverruledBy reports whether the operator wants another raft table for the original (--name), or none (--except).
func (drift Drift) isOverruledBy(options Options, referrers map[string][]*observe.Parameter) bool {
	if name, isNamed := options.Names[drift.Table.Name.String()]; isNamed && name != drift.RaftTable {
		return true
	}
	return slices.ContainsFunc(options.Except, func(word string) bool {
		return word == drift.RaftTable || drift.Table.Matches(word, referrers)
	})
}

// undoDrifts puts the raft tables back in the baseline, and updates the record to the originals as they are spelled now.
func (b *Baseline) undoDrifts(drifts []Drift) {
	renames := Renames{}
	for _, drift := range drifts {
		parameter, word := drift.Use.Parameter, drift.Use.Word
		previous := drift.previousTable(b.RecordedMirror(drift.RaftTable))
		isPrevious := func(other *maincf.TableWord) bool {
			return other.Compound == nil && parameter.Raw[other.From:other.To] == previous
		}
		if word.Compound == nil && slices.ContainsFunc(maincf.TableWords(parameter.Raw), isPrevious) {
			// The original was added beside its raft table, which the parameter needs only once.
			renames.RemoveWord(parameter, word)
			continue
		}
		renames.Add(parameter, word, previous)
		// A later --leave should restore the original as the template spells it.
		b.Record.AddReplacement(drift.Use.ReplacedBy(drift.RaftTable))
	}
	b.rename(renames)
	b.Drifts = drifts
}

// previousTable returns the table that the parameter had before the drift: either proxy:raft:NAME, or the mirror. mirror is empty if
// there is none.
//
// The record does not say which of the two a parameter got, so this must agree with the choice in package plan.
func (drift Drift) previousTable(mirror string) string {
	cannotUseProxy := drift.Use.RequiresMirror && !drift.Use.MirrorFitsInOverride
	isLookedUpOften := drift.Use.Lookups > 0
	if mirror != "" && (cannotUseProxy || isLookedUpOften) {
		return mirror
	}
	return observe.RaftPrefix + drift.RaftTable
}

// CurrentConfiguration returns the uncorrected configuration of Postfix and the agent, in the form that package migration compares with the
// record.
func (b *Baseline) CurrentConfiguration(aliases []api.Alias) migration.Live {
	current := migration.Live{
		Parameter: func(name string) string {
			value, _ := b.Observed.Settings.Expand("${" + name + "}")
			return value
		},
		Master:  cfedit.ParseMaster(b.Observed.Settings.MasterCF),
		Mirrors: map[string]string{},
		Aliases: map[string]string{},
		DataDir: b.Observed.Agent.ConfirmedDataDir(),
	}
	for _, m := range b.Mirrors {
		current.Mirrors[m.Target] = m.Table
	}
	for _, alias := range aliases {
		current.Aliases[alias.Name] = alias.Table
	}
	return current
}

// DifferencesFromRecord returns what has been undone of an earlier migration, if there was one.
func (b *Baseline) DifferencesFromRecord(aliases []api.Alias) []migration.Difference {
	record := b.Observed.Record // This is the record as it is stored. b.Record has been corrected, which could hide a difference.
	current := b.CurrentConfiguration(aliases)
	wasAgentAsked := b.Mirrors != nil
	if !wasAgentAsked {
		// The agent's settings are unknown, so they are assumed to be as recorded.
		current.Mirrors = record.Mirrors
		current.Aliases = record.Aliases
	}
	if !current.IsMigrated(record) {
		return nil
	}
	return migration.Compare(record, current)
}

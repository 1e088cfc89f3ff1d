package plan

import (
	"slices"

	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/usage"
	"postraft/ops/api"
	"postraft/ops/internal/feature/adopted"
	"postraft/ops/internal/postfix/cfedit"
)

// This file derives the baseline, from which a first migration, a repair, an upgrade and a revert are all planned.
// The baseline is a copy of the observed main.cf and master.cf with two corrections. Both come from the record, which is the file in
// which each migration lists its changes.
//
//  1. Assignments are undone. An assignment is a value that a migration has derived from the tables, such as an option -o for a
//     delivery agent. Each plan derives these again.
//  2. Drifts are undone. A drift is an original table that a template has restored in place of its raft table. The plan must not
//     depend on that original, which may be outdated or deleted.
//
// The wanted configuration is derived from the baseline, and the edits are its difference from the observed one. A repair therefore needs
// no steps of its own. In this example there is no table to migrate, so the baseline is what is wanted, and one edit results:
//
//	observed   virtual_alias_maps = hash:/etc/postfix/virtual
//	record     the raft table "virtual" has replaced that file
//	baseline   virtual_alias_maps = proxy:raft:virtual
//
// The functions here change the plan's own copies of the settings and of the record, and never Plan.Observed.

// newBaseline returns a plan without tables, whose baseline still equals the observed settings.
func newBaseline(host *observe.Host, options Options) *Plan {
	return &Plan{
		Observed: host,
		Options:  options,
		Baseline: host.Settings.Clone(),
		Record:   host.Record.Clone(),
	}
}

// Live returns what Postfix and the agent are configured with now, in the form in which package adopted compares that with the record.
func (p *Plan) Live(aliases []api.Alias) adopted.Live {
	live := adopted.Live{
		Parameter: func(name string) string {
			value, _ := p.Observed.Settings.Expand("${" + name + "}")
			return value
		},
		Master:  cfedit.ParseMaster(p.Observed.Settings.MasterCF),
		Mirrors: map[string]string{},
		Aliases: map[string]string{},
		DataDir: p.Observed.Agent.ConfirmedDataDir(),
	}
	for _, m := range p.Options.Mirrors {
		live.Mirrors[m.Target] = m.Table
	}
	for _, alias := range aliases {
		live.Aliases[alias.Name] = alias.Table
	}
	return live
}

// undoAssignments gives each assigned parameter its previous value in the baseline, and removes the assignments from the plan's record.
func (p *Plan) undoAssignments() {
	for _, assigned := range p.Record.Assignments {
		parameter := p.Baseline.ByName[assigned.Parameter]
		if parameter == nil || observe.WithCommas(parameter.Raw) != observe.WithCommas(assigned.Value) {
			continue // The operator has changed the value since, so it stays.
		}
		if assigned.IsNew {
			p.Baseline.Remove(parameter)
		} else {
			p.Baseline.Set(parameter, assigned.Before)
		}
	}
	p.Record.Assignments = nil
}

// A Drift is a use of an original table in a parameter that should have its raft table.
type Drift struct {
	Table     *usage.Found // the original table
	Use       *Use
	raftTable string // the name of the raft table that it has displaced
}

// findDrifts returns the drifts of the baseline. If several raft tables have replaced one use over time, the latest counts.
func (p *Plan) findDrifts(live adopted.Live) []Drift {
	tables := p.Scan()
	var found []Drift
	isFound := map[*Use]bool{}
	for _, replacement := range slices.Backward(p.Record.ActiveReplacements()) {
		original := tables.Named(live.RevertedTo(p.Record, replacement))
		if original == nil {
			continue
		}
		for _, use := range original.Uses {
			isInParameter := use.Parameter.String() == replacement.Parameter && !use.IsInExpression()
			if isInParameter && !isFound[use] {
				isFound[use] = true
				found = append(found, Drift{Table: original, Use: use, raftTable: replacement.RaftTable})
			}
		}
	}
	return found
}

// Scanner returns a scanner that allows mirrors if there is a directory for them.
func (p *Plan) Scanner() usage.Scanner {
	return usage.Scanner{Host: p.Observed, AllowMirrors: p.Options.MirrorDir != "", WhyNoMirrors: p.whyNoMirrors}
}

// Scan returns the tables that the baseline names.
func (p *Plan) Scan() usage.Tables {
	return p.Scanner().Scan(p.Baseline)
}

// undoDrifts puts the raft tables back in the baseline, and updates the plan's record to the originals as they are spelled now.
func (p *Plan) undoDrifts(drifts []Drift) {
	renames := renames{}
	for _, drift := range drifts {
		renames.add(drift.Use.Parameter, drift.Use.Word, p.migratedName(drift))
		// A later --leave should restore the original as the template spells it.
		p.Record.AddReplacement(drift.Use.ReplacedBy(drift.raftTable))
	}
	for parameter, value := range renames.editedValues() {
		p.Baseline.Set(parameter, value)
	}
	p.Drifts = drifts
}

// migratedName returns the table that a parameter had before its drift. The record does not say whether that was proxy:raft: or a mirror,
// so the migration's choice is repeated.
func (p *Plan) migratedName(drift Drift) string {
	cannotUseProxy := drift.Use.RequiresMirror && !drift.Use.MirrorFitsInOverride
	isLookedUpOften := drift.Use.Lookups > 0
	prefersMirror := cannotUseProxy || isLookedUpOften
	if mirror := p.recordedMirror(drift.raftTable); mirror != "" && prefersMirror {
		return mirror
	}
	return observe.RaftPrefix + drift.raftTable
}

package plan

import (
	"cmp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/cfedit"
	"postraft/ops/internal/relay/adopted"
)

// A first migration, a repair, an upgrade and the way back are all planned in the same way, from a baseline. That is a copy of the
// observed settings with two corrections, which come from the record:
//
//  1. The overrides that earlier migrations have assigned are undone. They follow from the tables, so each plan derives them again.
//  2. Where a template has restored an original table, the raft table is put back. The plan then does not depend on the original,
//     which may be outdated or deleted.
//
// The wanted configuration is derived from the baseline, and the edits are its difference from the observed one. A repair therefore needs
// no steps of its own. This leads to one edit although the plan migrates nothing:
//
//	observed   virtual_alias_maps = hash:/etc/postfix/virtual
//	record     the raft table "virtual" has replaced that file
//	baseline   virtual_alias_maps = proxy:raft:virtual

// newBaseline returns a plan without tables, whose baseline still equals the observed settings.
func newBaseline(host *observe.Host, options Options) *Plan {
	return &Plan{
		Observed: host,
		Options:  options,
		Baseline: host.Settings.Clone(),
		Record:   host.Record.Clone(),
		byName:   map[string]*Table{},
	}
}

// Live returns the observed configuration, for a comparison with the record.
func (p *Plan) Live(aliases []api.Alias) adopted.Live {
	live := adopted.Live{
		Parameter: func(name string) string {
			value, _ := p.Observed.Settings.Expand("${" + name + "}")
			return value
		},
		Master:  cfedit.ParseMaster(p.Observed.Settings.MasterCF),
		Mirrors: map[string]string{},
		Aliases: map[string]string{},
	}
	for _, m := range p.Options.Mirrors {
		live.Mirrors[m.Target] = m.Table
	}
	for _, alias := range aliases {
		live.Aliases[alias.Name] = alias.Table
	}
	return live
}

// undoAssignments gives the places that earlier runs have assigned their previous values, in the baseline only.
func (p *Plan) undoAssignments() {
	for _, assigned := range p.Record.Assignments {
		place := p.Baseline.ByName[assigned.Place]
		if place == nil || observe.WithCommas(place.Raw) != observe.WithCommas(assigned.Value) {
			continue // The operator has changed the value since, so it stays.
		}
		if assigned.IsNew {
			p.Baseline.Remove(place)
		} else {
			p.Baseline.Set(place, assigned.Before)
		}
	}
	p.Record.Assignments = nil
}

// A Reversion is a use of an original table in a place that should have its raft table.
type Reversion struct {
	Table *Table
	Use   *Use
	raft  string
}

// findReversions returns the reversions of the baseline. If several raft tables have replaced one use over time, the latest counts.
func (p *Plan) findReversions(live adopted.Live) []Reversion {
	tablesByName := p.scanTables()
	var found []Reversion
	isFound := map[*Use]bool{}
	for _, replacement := range slices.Backward(p.Record.ActiveReplacements()) {
		original := tablesByName[live.RevertedTo(p.Record, replacement)]
		if original == nil {
			continue
		}
		for _, use := range original.Uses {
			isInPlace := use.Place.String() == replacement.Place && use.mention != nil
			if isInPlace && !isFound[use] {
				isFound[use] = true
				found = append(found, Reversion{Table: original, Use: use, raft: replacement.RaftTable})
			}
		}
	}
	return found
}

// scanTables returns the tables that the baseline names so far, by type:name, without adding them to the plan.
func (p *Plan) scanTables() map[string]*Table {
	scratch := *p
	scratch.Tables = nil
	scratch.byName = map[string]*Table{}
	scratch.findAllTables()
	return scratch.byName
}

// undoReversions replaces the reverted originals by their raft tables, in the baseline only.
func (p *Plan) undoReversions(reversions []Reversion) {
	renames := renames{}
	for _, r := range reversions {
		renames.add(r.Use.Place, r.Use.mention, p.migratedName(r))
		// The template may spell the original differently by now, and the way back should agree with it.
		p.Record.AddReplacement(r.Use.replacedBy(r.raft))
	}
	for place, value := range renames.values() {
		p.Baseline.Set(place, value)
	}
	p.Reversions = reversions
}

// migratedName returns the table that a place had before its reversion. The record does not say whether that was proxy:raft: or a mirror,
// so the migration's choice is repeated.
func (p *Plan) migratedName(r Reversion) string {
	cannotUseProxy := r.Use.requiresMirror && !r.Use.MirrorFitsInOverride
	isCostly := r.Use.lookups > 0
	if target := p.recordedMirror(r.raft); target != "" && (cannotUseProxy || isCostly) {
		return target
	}
	return observe.RaftPrefix + r.raft
}

// replacedBy returns the record of a raft table that takes the place of this use.
func (u *Use) replacedBy(raft string) adopted.Replacement {
	return adopted.Replacement{Place: u.Place.String(), Original: u.Place.Raw[u.mention.From:u.mention.To], RaftTable: raft}
}

// renames has the tables to replace in each place.
type renames map[*observe.Place][]maincf.Replacement

// add gives the table of a mention another name.
func (r renames) add(place *observe.Place, m *maincf.Mention, name string) {
	r[place] = append(r[place], maincf.Replacement{From: m.From, To: m.To, Text: name})
}

// remove deletes the bytes from one offset up to another from the unexpanded value of a place.
func (r renames) remove(place *observe.Place, from, to int) {
	r[place] = append(r[place], maincf.Replacement{From: from, To: to})
}

// values returns the raw values of the places with the new names.
func (r renames) values() map[*observe.Place]string {
	values := map[*observe.Place]string{}
	for place, replacements := range r {
		slices.SortFunc(replacements, func(a, b maincf.Replacement) int { return cmp.Compare(a.From, b.From) })
		values[place] = strings.Trim(maincf.Replace(place.Raw, replacements), dict.Blanks)
	}
	return values
}

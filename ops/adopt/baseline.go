package adopt

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/cfedit"
	"postraft/ops/internal/relay/adopted"
)

// A first migration, a repair, an upgrade and the way back are all planned in the same way, from a baseline. That is a copy of the
// actual settings with two corrections, which come from the record:
//
//  1. The assignments of earlier runs are taken out. They are derived from the tables, so each plan derives them again.
//  2. Where a template has restored an original table, the raft table is put back. The plan then does not depend on the original,
//     which may be outdated or deleted.
//
// The plan says which values the baseline should get. The edits are the difference between those and the actual settings. For example,
// this leads to one edit although the plan changes nothing:
//
//	actual     virtual_alias_maps = hash:/etc/postfix/virtual
//	record     the raft table "virtual" has replaced that file
//	baseline   virtual_alias_maps = proxy:raft:virtual

// newBaseline returns a plan without tables, whose Settings are still equal to the actual ones.
func newBaseline(actual *Settings, o Options) (*Plan, error) {
	record, err := adopted.ReadRecord(actual.dir())
	if err != nil {
		return nil, err
	}
	return &Plan{
		Settings: actual.clone(),
		Options:  o,
		actual:   actual,
		record:   record,
		byName:   map[string]*Table{},
	}, nil
}

// live returns the actual configuration, for a comparison with the record.
func (p *Plan) live(aliases []api.Alias) adopted.Live {
	live := adopted.Live{
		Parameter: func(name string) string {
			value, _ := p.actual.expand("${" + name + "}")
			return value
		},
		Master:  cfedit.ParseMaster(p.actual.masterCF),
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

// takeOutAssignments gives the places that earlier runs have assigned their previous values, in the baseline only.
func (p *Plan) takeOutAssignments() {
	for _, assigned := range p.record.Assignments {
		place := p.Settings.params[assigned.Place]
		if place == nil || withCommas(place.raw) != withCommas(assigned.Value) {
			continue // The operator has changed the value since, so it stays.
		}
		if assigned.IsNew {
			p.Settings.remove(place)
		} else {
			p.Settings.assume(place, assigned.Before)
		}
	}
	p.record.Assignments = nil
}

// A reversion is a use of an original table in a place that should have its raft table.
type reversion struct {
	table *Table
	use   *Use
	raft  string
}

// findReversions returns the reversions of the baseline. If several raft tables have replaced one use over time, the latest counts.
func (p *Plan) findReversions(live adopted.Live) []reversion {
	tablesByName := p.scanTables()
	var found []reversion
	isFound := map[*Use]bool{}
	for _, replacement := range slices.Backward(p.record.Active()) {
		original := tablesByName[live.RevertedTo(p.record, replacement)]
		if original == nil {
			continue
		}
		for _, use := range original.Uses {
			isInPlace := use.Place.String() == replacement.Place && use.mention != nil
			if isInPlace && !isFound[use] {
				isFound[use] = true
				found = append(found, reversion{table: original, use: use, raft: replacement.Raft})
			}
		}
	}
	return found
}

// scanTables returns the tables that the baseline names so far, by type:name, without adding them to the plan.
func (p *Plan) scanTables() map[string]*Table {
	scratch := &Plan{Settings: p.Settings, Options: p.Options, actual: p.actual, record: p.record, byName: map[string]*Table{}}
	scratch.findAllTables()
	return scratch.byName
}

// putBack replaces the reverted originals by their raft tables, in the baseline only.
func (p *Plan) putBack(reversions []reversion) {
	renames := renames{}
	for _, r := range reversions {
		renames.add(r.use.Place, r.use.mention, p.migratedName(r))
		// The template may spell the original differently by now, and the way back should agree with it.
		p.record.Replace(r.use.replacedBy(r.raft))
	}
	for place, value := range renames.values() {
		p.Settings.assume(place, value)
	}
	p.repaired = reversions
}

// migratedName returns the table that a place had before its reversion. The record does not say whether that was proxy:raft: or a mirror,
// so the migration's choice is repeated.
func (p *Plan) migratedName(r reversion) string {
	cannotUseProxy := r.use.requiresMirror && !r.use.HasOwnList
	isCostly := r.use.lookups > 0
	if target := p.recordedMirror(r.raft); target != "" && (cannotUseProxy || isCostly) {
		return target
	}
	return raftPrefix + r.raft
}

// recordedMirror returns the type:path of the mirror that an earlier run has given a raft table, or "".
func (p *Plan) recordedMirror(raft string) string {
	for _, target := range slices.Sorted(maps.Keys(p.record.Mirrors)) {
		if p.record.HasMirror(target, raft) {
			return target
		}
	}
	return ""
}

// replacedBy returns the record of a raft table that takes the place of this use.
func (u *Use) replacedBy(raft string) adopted.Replacement {
	return adopted.Replacement{Place: u.Place.String(), Original: u.Place.raw[u.mention.From:u.mention.To], Raft: raft}
}

// renames has the tables to replace in each place.
type renames map[*Place][]maincf.Replacement

func (r renames) add(place *Place, m *maincf.Mention, name string) {
	r[place] = append(r[place], maincf.Replacement{From: m.From, To: m.To, Text: name})
}

// values returns the raw values of the places with the new names.
func (r renames) values() map[*Place]string {
	values := map[*Place]string{}
	for place, replacements := range r {
		slices.SortFunc(replacements, func(a, b maincf.Replacement) int { return cmp.Compare(a.From, b.From) })
		values[place] = strings.Trim(maincf.Replace(place.raw, replacements), dict.Blanks)
	}
	return values
}

// editsFor returns the edits that turn the actual settings into the baseline with the given raw values.
func (p *Plan) editsFor(values map[*Place]string) []edit {
	wanted := map[string]string{}
	for _, place := range p.Settings.places {
		wanted[place.String()] = place.raw
	}
	for place, value := range values {
		wanted[place.String()] = value
	}

	// A daemon that refuses proxy: must have its override whenever main.cf has the raft table, so overrides are added first
	// and removed last.
	var added, changed, removed []edit
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		if p.actual.params[name] == nil {
			added = append(added, setParameter(newPlace(name, ""), wanted[name]))
		}
	}
	for _, place := range p.actual.places {
		value, isWanted := wanted[place.String()]
		if !isWanted {
			removed = append(removed, removeOverride(place))
		} else if withCommas(value) != withCommas(place.raw) {
			changed = append(changed, setParameter(place, value))
		}
	}
	return slices.Concat(added, changed, removed)
}

// clone returns settings with places of their own.
func (s *Settings) clone() *Settings {
	copied := *s
	copied.places = nil
	copied.params = map[string]*Place{}
	for _, place := range s.places {
		own := *place
		copied.places = append(copied.places, &own)
		copied.params[own.String()] = &own
	}
	return &copied
}

// assume gives a place another raw value, and expands the values that depend on it again.
func (s *Settings) assume(place *Place, raw string) {
	place.raw = raw
	lookup := func(name string) (string, bool) { return cmp.Or(s.rawValue(name), s.unused[name]), true }
	for _, affected := range append(s.referrers()[place.Param], place) {
		// After an error, the expansion of postconf(1) is the best that is known.
		if expansion, err := maincf.ExpandValue(affected.raw, lookup); err == nil {
			affected.expanded = expansion.Text
		}
	}
}

func (s *Settings) remove(place *Place) {
	delete(s.params, place.String())
	s.places = slices.DeleteFunc(s.places, func(other *Place) bool { return other == place })
}

package adopt

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/api"
	"postraft/ops/internal/adopted"
	"postraft/ops/internal/cfedit"
)

// A first migration, a repair, an upgrade and the way back are all planned in the same way, from a baseline. That is a copy of the
// actual settings with two corrections, which come from the record:
//
//  1. The assignments of earlier runs are taken out. They are derived from the tables, so each plan derives them again.
//  2. Where a template has restored an original table, the raft table is put back. The plan then does not depend on the original,
//     which may be outdated or deleted.
//
// The plan says which values the baseline should get. The edits are the difference between those and the actual settings.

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

// takeOutAssignments makes the first correction. A value that the operator has changed since is theirs, and stays.
func (p *Plan) takeOutAssignments() {
	for _, a := range p.record.Assignments {
		place := p.Settings.params[a.Place]
		switch {
		case place == nil || withCommas(place.raw) != withCommas(a.Value):
		case a.IsNew:
			p.Settings.remove(place)
		default:
			p.Settings.assume(place, a.Before)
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

// findReversions returns the reversions of the baseline.
func (p *Plan) findReversions(live adopted.Live) []reversion {
	probe := &Plan{Settings: p.Settings, Options: p.Options, actual: p.actual, record: p.record, byName: map[string]*Table{}}
	probe.findAllTables()

	var found []reversion
	for _, x := range slices.Backward(p.record.Active()) {
		t := probe.byName[live.RevertedTo(p.record, x)]
		if t == nil {
			continue
		}
		for _, u := range t.Uses {
			isKnown := slices.ContainsFunc(found, func(r reversion) bool { return r.use == u })
			if u.Place.String() == x.Place && u.mention != nil && !isKnown {
				found = append(found, reversion{table: t, use: u, raft: x.Raft})
			}
		}
	}
	return found
}

// putBack makes the second correction.
func (p *Plan) putBack(reversions []reversion) {
	renames := renames{}
	for _, r := range reversions {
		renames.add(r.use.Place, r.use.mention, p.recordedForm(r))
		// The template may spell the original differently by now, and the way back should agree with it.
		p.record.Replace(r.use.replacedBy(r.raft))
	}
	for place, value := range renames.values() {
		p.Settings.assume(place, value)
	}
	p.repaired = reversions
}

// recordedForm returns the name that a place had before its reversion: the mirror if it had a reason for one, or else proxy:raft:.
func (p *Plan) recordedForm(r reversion) string {
	for _, target := range slices.Sorted(maps.Keys(p.record.Mirrors)) {
		if p.record.HasMirror(target, r.raft) && (r.use.requiresMirror && !r.use.HasOwnList || r.use.lookups > 0) {
			return target
		}
	}
	return raftPrefix + r.raft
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

	// A daemon that refuses proxy: must have its override whenever main.cf has the raft table, so these come first and go last.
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

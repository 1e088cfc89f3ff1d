package plan

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/internal/postfix/cost"
)

// This file finds the tables that the configuration uses. A table in one parameter is also read through every parameter that refers
// to it: with "alias_maps = $mine", local(8) reads the tables of "mine". So a use must suit all of those readers.

// findAllTables adds the tables of all places.
func (p *Plan) findAllTables() {
	referrers := p.Baseline.Referrers()
	for _, place := range p.Baseline.Places {
		if !observe.IsListOfUnusedTables(place.Param) && !p.Baseline.NameParts[place.Param] {
			p.findTables(place, referrers[place.Param])
		}
	}
}

// findTables adds the uses of tables in one place. referrers are the places whose values refer to it by $name.
func (p *Plan) findTables(place *observe.Place, referrers []*observe.Place) {
	// maincf.Names also has each pipemap and unionmap, with the value false.
	isPlainTable := maincf.Names(place.Expanded)
	isAccountedFor := p.inheritedTables(place)
	add := func(table string, mention *maincf.Mention) {
		if name, err := dict.ParseName(table); err == nil {
			p.addUse(p.tableNamed(name), place, mention, referrers)
		}
	}

	for _, mention := range p.Baseline.Mentions(place) {
		table, isUnderstood := p.Baseline.Expand(mention.Text)
		if isUnderstood && mention.Leaf && isPlainTable[table] {
			isAccountedFor[table] = true
			add(table, mention)
		}
	}
	// The remaining tables are the results of conditional expressions.
	for _, table := range slices.Sorted(maps.Keys(isPlainTable)) {
		if isPlainTable[table] && !isAccountedFor[table] {
			add(table, nil)
		}
	}
}

// inheritedTables returns the tables that a place gets from the parameters to which it refers. Their uses are in those parameters.
func (p *Plan) inheritedTables(place *observe.Place) map[string]bool {
	inherited := map[string]bool{}
	for _, name := range maincf.References(place.Raw) {
		param := p.Baseline.ByName[name]
		if param == nil || param == place {
			continue
		}
		for table := range maincf.Names(param.Expanded) {
			inherited[table] = true
		}
	}
	return inherited
}

// tableNamed returns the table with a name, which it adds to the plan if necessary.
func (p *Plan) tableNamed(name dict.Name) *Table {
	t := p.byName[name.String()]
	if t == nil {
		t = &Table{Name: name, Notes: []string{}}
		p.byName[name.String()] = t
		p.Tables = append(p.Tables, t)
	}
	return t
}

// addUse adds a use to a table, and returns it. mention is nil if the value has the table only after expansion.
func (p *Plan) addUse(t *Table, place *observe.Place, mention *maincf.Mention, referrers []*observe.Place) *Use {
	u := &Use{Place: place, mention: mention}
	if mention != nil {
		u.Proxied = mention.Proxied
	}
	if mention != nil && mention.Compound != nil {
		u.Inside = mention.Compound.Text
	}
	u.StaysBecause, u.help = u.whyIrreplaceable()
	p.applyPolicies(u, t.Name, referrers)
	t.Uses = append(t.Uses, u)
	return u
}

// whyIrreplaceable returns why the syntax of its place keeps a use from being replaced, and what the operator can do about that. Both
// are empty if it can be replaced.
func (u *Use) whyIrreplaceable() (why, help string) {
	switch {
	case u.Place.Service != "" && strings.ContainsAny(observe.WithCommas(u.Place.Raw), " \t"):
		return "postconf cannot change a value with white space in master.cf", "put the value into a parameter of main.cf, and refer to that"
	case u.mention == nil:
		return "named by an expression with $ that postraft cannot analyze", "write the name of the table without the expression"
	case u.mention.Compound != nil && u.mention.Compound.Proxied:
		return "inside a table that is proxied as a whole, which proxymap(8) assembles",
			"write proxy: before the tables inside, and not before " + u.Inside
	default:
		return "", ""
	}
}

// readers returns the place of a use, and those of its referrers that get the table from it.
func (u *Use) readers(table dict.Name, referrers []*observe.Place) []*observe.Place {
	readers := []*observe.Place{u.Place}
	for _, referrer := range referrers {
		// A condition may leave the reference out, as with $mydestination in the default of relay_domains.
		if u.Place.Service != "" || strings.Contains(referrer.Expanded, table.String()) {
			readers = append(readers, referrer)
		}
	}
	return readers
}

// applyPolicies completes a use from the policies of all its readers. If some refuse a raft table, a mirror must suit all of those.
func (p *Plan) applyPolicies(u *Use, name dict.Name, referrers []*observe.Place) {
	mirrorSuitsAll := u.StaysBecause == ""
	overrideSuitsAll := true
	for _, reader := range u.readers(name, referrers) {
		policy := p.policyIn(cmp.Or(reader.Service, u.Place.Service), reader.Param)
		u.noteReader(reader, policy)
		if policy.staysBecause != "" {
			mirrorSuitsAll = mirrorSuitsAll && policy.mirror
			overrideSuitsAll = overrideSuitsAll && canGetOwnList(reader, u.Place)
		}
	}
	if u.StaysBecause == "" || !mirrorSuitsAll {
		return
	}

	u.requiresMirror = true
	u.MirrorFitsInOverride = overrideSuitsAll
	if p.canMirror(name) {
		u.MirrorBecause = u.StaysBecause
		u.StaysBecause = ""
	} else if p.whyNoMirrors != "" {
		u.help = "it needs a mirror, but " + p.whyNoMirrors
	}
}

// noteReader adds what one reader does with the table. Of several reasons to stay, the first is kept.
func (u *Use) noteReader(reader *observe.Place, policy policy) {
	u.noRegSub = u.noRegSub || refusesSubstitution(reader.Param)
	u.IsCache = u.IsCache || policy.cache
	u.hasPasswords = u.hasPasswords || policy.hasPasswords
	u.isInAliasMaps = u.isInAliasMaps || reader.Param == "alias_maps"
	u.lookups = max(u.lookups, cost.Lookups(reader.Param))
	u.note = cmp.Or(u.note, policy.note)
	if policy.staysBecause == "" || u.StaysBecause != "" {
		return
	}
	u.StaysBecause = policy.staysBecause
	u.help = policy.help
	if reader != u.Place {
		u.StaysBecause = fmt.Sprintf("%s uses it: %s", reader, policy.staysBecause)
	}
}

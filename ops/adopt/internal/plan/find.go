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
	expanded := maincf.Names(place.Expanded)
	seen := map[string]bool{}
	for _, m := range p.Baseline.Mentions(place) {
		text, ok := p.Baseline.Expand(m.Text)
		if _, there := expanded[text]; !ok || !there {
			continue // handled below, if it is a table
		}
		seen[text] = true
		if m.Leaf {
			p.addUse(text, place, referrers, m)
		}
	}
	// Tables from a parameter to which this one refers are found there.
	for _, name := range maincf.References(place.Raw) {
		if place.Service == "" && name == place.Param {
			continue
		}
		if param := p.Baseline.ByName[name]; param != nil {
			for text := range maincf.Names(param.Expanded) {
				seen[text] = true
			}
		}
	}
	// The other tables exist only in the expanded value.
	for _, text := range slices.Sorted(maps.Keys(expanded)) {
		if expanded[text] && !seen[text] {
			p.addUse(text, place, referrers, nil)
		}
	}
}

// addUse adds one use of a table. m is nil if the value contains the table only after expansion.
func (p *Plan) addUse(text string, place *observe.Place, referrers []*observe.Place, m *maincf.Mention) {
	name, err := dict.ParseName(text)
	if err != nil {
		return
	}
	t := p.byName[text]
	if t == nil {
		t = &Table{Name: name, Notes: []string{}}
		p.byName[text] = t
		p.Tables = append(p.Tables, t)
	}
	u := &Use{Place: place, mention: m}
	t.Uses = append(t.Uses, u)
	if m == nil {
		u.StaysBecause = "named by an expression with $ that postraft cannot analyze"
		u.help = "write the name of the table without the expression"
	} else if u.Proxied = m.Proxied; m.Compound != nil {
		u.Inside = m.Compound.Text
		if m.Compound.Proxied {
			u.StaysBecause = "inside a table that is proxied as a whole, which proxymap(8) assembles"
			u.help = "write proxy: before the tables inside, and not before " + u.Inside
		}
	}
	if place.Service != "" && strings.ContainsAny(observe.WithCommas(place.Raw), " \t") {
		u.StaysBecause = "postconf cannot change a value with white space in master.cf"
		u.help = "put the value into a parameter of main.cf, and refer to that"
	}
	p.applyPolicies(u, name, referrers)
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

// applyPolicies completes a use from the policies of its parameter, and of the parameters that refer to it.
func (p *Plan) applyPolicies(u *Use, name dict.Name, referrers []*observe.Place) {
	isMirrorEnough := u.StaysBecause == ""
	isOwnListEnough := true
	for _, user := range u.readers(name, referrers) {
		policy := p.policyIn(cmp.Or(user.Service, u.Place.Service), user.Param)
		u.noRegSub = u.noRegSub || refusesSubstitution(user.Param)
		u.IsCache = u.IsCache || policy.cache
		u.hasPasswords = u.hasPasswords || policy.hasPasswords
		u.isInAliasMaps = u.isInAliasMaps || user.Param == "alias_maps"
		u.lookups = max(u.lookups, cost.Lookups(user.Param))
		u.note = cmp.Or(u.note, policy.note)
		if policy.staysBecause == "" {
			continue
		}
		isMirrorEnough = isMirrorEnough && policy.mirror
		isOwnListEnough = isOwnListEnough && canGetOwnList(user, u.Place)
		if u.StaysBecause != "" {
			continue
		}
		u.StaysBecause = policy.staysBecause
		u.help = policy.help
		if user != u.Place {
			u.StaysBecause = fmt.Sprintf("%s uses it: %s", user, policy.staysBecause)
		}
	}

	u.requiresMirror = u.StaysBecause != "" && isMirrorEnough
	u.MirrorFitsInOverride = u.requiresMirror && isOwnListEnough
	switch {
	case u.requiresMirror && p.canMirror(name):
		u.MirrorBecause = u.StaysBecause
		u.StaysBecause = ""
	case u.requiresMirror && p.whyNoMirrors != "":
		u.help = "it needs a mirror, but " + p.whyNoMirrors
	}
}

package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/internal/postfix/cost"
)

// This file finds the tables that the configuration uses, and decides for each use what can replace it. It has these terms:
//
//   - A place is a parameter of main.cf, or its override by an option -o in master.cf.
//   - A use is one table in one place. Its mention is the text that names the table there, which a migration replaces.
//   - The readers of a use are its place, and the places that refer to that by $name.
//
// In this example, hash:/etc/aliases has one use, in "mine", with the readers "mine" and "alias_maps":
//
//	mine = hash:/etc/aliases
//	alias_maps = $mine
//
// A replacement must suit all readers. It is proxy:raft:NAME if they all accept that. Otherwise it is a mirror, which is a local file
// that the agent keeps equal to the raft table. If that is not possible either, the table stays in this place.

// findAllTables adds the tables in which Postfix looks up keys to the plan.
func (p *Plan) findAllTables() {
	referrers := p.Baseline.Referrers()
	for _, place := range p.Baseline.Places {
		isOnlyListed := observe.IsListOfUnusedTables(place.Param) // as in proxy_read_maps
		isPartOfName := p.Baseline.NameParts[place.Param]         // as "indexed" is in ${indexed}transport
		if !isOnlyListed && !isPartOfName {
			p.findTables(place, referrers[place.Param])
		}
	}
}

// findTables adds the uses of tables in one place. referrers are the places whose values refer to it by $name.
func (p *Plan) findTables(place *observe.Place, referrers []*observe.Place) {
	tables := simpleTables(place.Expanded)
	hasUse := p.inheritedTables(place)
	add := func(table string, mention *maincf.Mention) {
		if name, err := dict.ParseName(table); err == nil {
			p.addUse(p.tableNamed(name), place, mention, referrers)
		}
	}

	for _, mention := range p.Baseline.Mentions(place) {
		table, isUnderstood := p.Baseline.Expand(mention.Text)
		if isUnderstood && mention.Leaf && slices.Contains(tables, table) {
			hasUse[table] = true
			add(table, mention)
		}
	}
	// The remaining tables come from expressions such as ${stress?hash:/etc/postfix/strict}, and have no mention.
	for _, table := range tables {
		if !hasUse[table] {
			add(table, nil)
		}
	}
}

// simpleTables returns the tables of an expanded value in sorted order. Of a pipemap or unionmap, it returns only the members.
func simpleTables(value string) []string {
	var tables []string
	for table, isSimple := range maincf.Names(value) {
		if isSimple {
			tables = append(tables, table)
		}
	}
	slices.Sort(tables)
	return tables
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

// A refusal says why one reader of a use cannot have proxy:raft:NAME.
type refusal struct {
	reader *observe.Place
	policy policy
}

// applyPolicies completes a use from what its readers do with the table, and from what they accept in its place.
func (p *Plan) applyPolicies(u *Use, name dict.Name, referrers []*observe.Place) {
	var refusals []refusal
	u.parameters = u.readers(name, referrers)
	for _, reader := range u.parameters {
		policy := p.policyIn(cmp.Or(reader.Service, u.Place.Service), reader.Param)
		u.addTraits(reader, policy)
		u.Services = append(u.Services, p.servicesReading(reader)...)
		if policy.staysBecause != "" {
			refusals = append(refusals, refusal{reader: reader, policy: policy})
		}
	}
	if why := p.whyOtherProxymap(u); why != "" && u.StaysBecause == "" {
		u.StaysBecause = why
		u.help = "remove the option proxymap_service_name from that service in master.cf"
	}
	isIrreplaceable := u.StaysBecause != ""
	if !isIrreplaceable && len(refusals) > 0 {
		p.mirrorOrKeep(u, name, refusals)
	}
}

// mirrorOrKeep gives a use a mirror if that satisfies all refusals, and otherwise keeps the table there. The first refusal is the reason
// that the operator sees.
func (p *Plan) mirrorOrKeep(u *Use, name dict.Name, refusals []refusal) {
	first := refusals[0]
	reason := first.policy.staysBecause
	if first.reader != u.Place {
		reason = fmt.Sprintf("%s uses it: %s", first.reader, reason)
	}
	u.help = first.policy.help

	refusesMirror := func(r refusal) bool { return !r.policy.mirror }
	if slices.ContainsFunc(refusals, refusesMirror) {
		u.StaysBecause = reason
		return
	}

	needsMirrorInPlace := func(r refusal) bool { return !canGetOwnList(r.reader, u.Place) }
	u.requiresMirror = true
	u.MirrorFitsInOverride = !slices.ContainsFunc(refusals, needsMirrorInPlace)
	if p.canMirror(name) {
		u.MirrorBecause = reason
		return
	}
	u.StaysBecause = reason
	if p.whyNoMirrors != "" {
		u.help = "it needs a mirror, but " + p.whyNoMirrors
	}
}

// addTraits adds to a use what one of its readers does with the table. A use has a trait if any reader has it.
func (u *Use) addTraits(reader *observe.Place, policy policy) {
	u.noRegSub = u.noRegSub || refusesSubstitution(reader.Param)
	u.IsCache = u.IsCache || policy.cache
	u.hasPasswords = u.hasPasswords || policy.hasPasswords
	u.isInAliasMaps = u.isInAliasMaps || reader.Param == "alias_maps"
	u.lookups = max(u.lookups, cost.Lookups(reader.Param))
	u.note = cmp.Or(u.note, policy.note)
}

package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/internal/postfix/cost"
)

// This file finds the tables that the configuration uses, and decides for each use what can replace it.
//
// A use is one table in one parameter. Postfix reads it under that parameter, and under each that refers to that one by $name. Those are
// the readers of the use.
//
// In this example, hash:/etc/aliases has one use, in "mine", with the readers "mine" and "alias_maps":
//
//	mine = hash:/etc/aliases
//	alias_maps = $mine
//
// A replacement must suit all readers. It is proxy:raft:NAME if they all accept that. Otherwise it is a mirror, which is a local file
// that the agent keeps equal to the raft table. If that is not possible either, the table stays in this parameter.

// findAllTables adds the tables in which Postfix looks up keys to the plan.
func (p *Plan) findAllTables() {
	referrers := p.Baseline.Referrers()
	for _, parameter := range p.Baseline.Parameters {
		isOnlyListed := observe.OnlyListsTables(parameter.Name) // as in proxy_read_maps
		isPartOfName := p.Baseline.NameParts[parameter.Name]    // as "indexed" is in ${indexed}transport
		if !isOnlyListed && !isPartOfName {
			p.findTables(parameter, referrers[parameter.Name])
		}
	}
}

// findTables adds the uses of tables in one parameter. referrers are the parameters whose values refer to it by $name.
func (p *Plan) findTables(parameter *observe.Parameter, referrers []*observe.Parameter) {
	tables := simpleTables(parameter.Expanded)
	hasUse := p.inheritedTables(parameter)
	add := func(table string, word *maincf.TableWord) {
		if name, err := dict.ParseName(table); err == nil {
			p.addUse(p.tableNamed(name), parameter, word, referrers)
		}
	}

	for _, word := range p.Baseline.TableWords(parameter) {
		table, isUnderstood := p.Baseline.Expand(word.Text)
		if isUnderstood && word.Leaf && slices.Contains(tables, table) {
			hasUse[table] = true
			add(table, word)
		}
	}
	// The remaining tables come from expressions such as ${stress?hash:/etc/postfix/strict}, so no word names them.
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

// inheritedTables returns the tables that a parameter gets from the parameters to which it refers. Their uses are in those parameters.
func (p *Plan) inheritedTables(parameter *observe.Parameter) map[string]bool {
	inherited := map[string]bool{}
	for _, name := range maincf.References(parameter.Raw) {
		param := p.Baseline.ByName[name]
		if param == nil || param == parameter {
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

// addUse adds a use to a table, and returns it. word is nil if the value has the table only after expansion.
func (p *Plan) addUse(t *Table, parameter *observe.Parameter, word *maincf.TableWord, referrers []*observe.Parameter) *Use {
	u := &Use{Parameter: parameter, word: word}
	if word != nil {
		u.Proxied = word.Proxied
	}
	if word != nil && word.Compound != nil {
		u.Inside = word.Compound.Text
	}
	u.StaysBecause, u.help = u.syntaxObstacle()
	p.applyPolicies(u, t.Name, referrers)
	t.Uses = append(t.Uses, u)
	return u
}

// syntaxObstacle returns why the syntax of its parameter keeps a use from being replaced, and what the operator can do about that. Both
// are empty if it can be replaced.
func (u *Use) syntaxObstacle() (why, help string) {
	switch {
	case u.Parameter.Service != "" && strings.ContainsAny(observe.WithCommas(u.Parameter.Raw), " \t"):
		return "postconf cannot change a value with white space in master.cf", "put the value into a parameter of main.cf, and refer to that"
	case u.word == nil:
		return "named by an expression with $ that postraft cannot analyze", "write the name of the table without the expression"
	case u.word.Compound != nil && u.word.Compound.Proxied:
		return "inside a table that is proxied as a whole, which proxymap(8) assembles",
			"write proxy: before the tables inside, and not before " + u.Inside
	default:
		return "", ""
	}
}

// readers returns the parameter of a use, and those of its referrers that get the table from it.
func (u *Use) readers(table dict.Name, referrers []*observe.Parameter) []*observe.Parameter {
	readers := []*observe.Parameter{u.Parameter}
	for _, referrer := range referrers {
		// A condition may leave the reference out, as with $mydestination in the default of relay_domains.
		if u.Parameter.Service != "" || strings.Contains(referrer.Expanded, table.String()) {
			readers = append(readers, referrer)
		}
	}
	return readers
}

// A refusal says why one reader of a use cannot have proxy:raft:NAME.
type refusal struct {
	reader *observe.Parameter
	policy policy
}

// applyPolicies completes a use from what its readers do with the table, and from what they accept in its place.
func (p *Plan) applyPolicies(u *Use, name dict.Name, referrers []*observe.Parameter) {
	var refusals []refusal
	u.readThrough = u.readers(name, referrers)
	for _, reader := range u.readThrough {
		policy := p.policyIn(cmp.Or(reader.Service, u.Parameter.Service), reader.Name)
		u.addTraits(reader, policy)
		u.Services = append(u.Services, p.servicesReading(reader)...)
		if policy.staysBecause != "" {
			refusals = append(refusals, refusal{reader: reader, policy: policy})
		}
	}
	if why := p.proxymapServiceObstacle(u); why != "" && u.StaysBecause == "" {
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
	if first.reader != u.Parameter {
		reason = fmt.Sprintf("%s uses it: %s", first.reader, reason)
	}
	u.help = first.policy.help

	refusesMirror := func(r refusal) bool { return !r.policy.acceptsMirror }
	if slices.ContainsFunc(refusals, refusesMirror) {
		u.StaysBecause = reason
		return
	}

	needsMirrorForAll := func(r refusal) bool { return !canOverride(r.reader, u.Parameter) }
	u.requiresMirror = true
	u.MirrorFitsInOverride = !slices.ContainsFunc(refusals, needsMirrorForAll)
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
func (u *Use) addTraits(reader *observe.Parameter, policy policy) {
	u.skipsSubstitutions = u.skipsSubstitutions || catalog.Named(reader.Name).NoSubstitution
	u.IsCache = u.IsCache || policy.isCache
	u.hasPasswords = u.hasPasswords || policy.hasPasswords
	u.isInAliasMaps = u.isInAliasMaps || reader.Name == "alias_maps"
	u.lookups = max(u.lookups, cost.Lookups(reader.Name))
	u.note = cmp.Or(u.note, policy.note)
}

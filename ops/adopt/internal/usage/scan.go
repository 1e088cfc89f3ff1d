// Package usage finds the tables that a Postfix configuration uses, and says for each use what can replace the table there.
//
// A use is one occurrence of a table in one parameter of main.cf, or in one option -o of master.cf. In this example, hash:/etc/aliases has
// a single use, in "mine", because that is the only value that a migration has to edit:
//
//	mine = hash:/etc/aliases
//	alias_maps = $mine
//
// The package opens no table, and changes none of its arguments.
//
// Package adopt defines the terms, such as mirror, front end, record and fallback copy.
package usage

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/observe"
)

// A Scanner finds tables and their uses. It keeps nothing from one scan to the next.
type Scanner struct {
	// Host says whether virtual(8) is in use. Its settings are not read, so a caller can scan an edited copy of them.
	Host *observe.Host

	// AllowMirrors lets a program that cannot use proxymap(8) get a mirror.
	AllowMirrors bool

	// WhyNoMirrors tells the operator why AllowMirrors is false. It may be empty.
	WhyNoMirrors string
}

// Scan returns the tables in which Postfix looks up keys. The result refers to the parameters of settings, and is outdated once those change.
func (s Scanner) Scan(settings *observe.Settings) Tables {
	var tables Tables
	referrers := settings.Referrers()
	for _, parameter := range settings.LookupParameters() {
		for _, o := range occurrencesIn(settings, parameter) {
			use := newUse(parameter, o.word)
			use.addReferrers(o.table, referrers[parameter.Name])
			s.applyPolicies(settings, use, o.table)

			found := tables.Named(o.table.String())
			if found == nil {
				found = &Found{Name: o.table}
				tables = append(tables, found)
			}
			found.Uses = append(found.Uses, use)
		}
	}
	return tables
}

// UseAt returns the use that a table would have in place of one word of a parameter. It disregards the parameters that refer to that one.
func (s Scanner) UseAt(settings *observe.Settings, table dict.Name, parameter *observe.Parameter, word *maincf.TableWord) *Use {
	use := newUse(parameter, word)
	s.applyPolicies(settings, use, table)
	return use
}

// An occurrence is a table in the value of a parameter.
type occurrence struct {
	table dict.Name
	word  *maincf.TableWord // nil if the value has the table only after expansion
}

// occurrencesIn returns the tables that a parameter names itself.
func occurrencesIn(settings *observe.Settings, parameter *observe.Parameter) []occurrence {
	var occurrences []occurrence
	add := func(table string, word *maincf.TableWord) {
		// The defer lookup is named like a raft table, but has no entries to migrate.
		if name, err := dict.ParseName(table); err == nil && !dict.IsDeferLookup(table) {
			occurrences = append(occurrences, occurrence{table: name, word: word})
		}
	}

	tables := simpleTables(parameter.Expanded)
	hasUse := inheritedTables(settings, parameter)
	for _, word := range settings.TableWords(parameter) {
		table, isUnderstood := settings.Expand(word.Text)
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
	return occurrences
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
func inheritedTables(settings *observe.Settings, parameter *observe.Parameter) map[string]bool {
	inherited := map[string]bool{}
	for _, name := range maincf.References(parameter.Raw) {
		param := settings.ByName[name]
		if param == nil || param == parameter {
			continue
		}
		for table := range maincf.Names(param.Expanded) {
			inherited[table] = true
		}
	}
	return inherited
}

// newUse returns a use with what follows from its syntax. word is nil if the value has the table only after expansion.
func newUse(parameter *observe.Parameter, word *maincf.TableWord) *Use {
	u := &Use{Parameter: parameter, Word: word, ReadThrough: []*observe.Parameter{parameter}}
	if word != nil {
		u.Proxied = word.Proxied
	}
	if word != nil && word.Compound != nil {
		u.Inside = word.Compound.Text
	}
	u.StaysBecause, u.Help = u.SyntaxObstacle()
	return u
}

// addReferrers adds to ReadThrough the parameters that get the table by referring to the parameter of the use.
func (u *Use) addReferrers(table dict.Name, referrers []*observe.Parameter) {
	for _, referrer := range referrers {
		// A condition may leave the reference out, as with $mydestination in the default of relay_domains.
		if u.Parameter.Service != "" || strings.Contains(referrer.Expanded, table.String()) {
			u.ReadThrough = append(u.ReadThrough, referrer)
		}
	}
}

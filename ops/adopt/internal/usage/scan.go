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
	byName := map[dict.Name]*Found{}
	index := newTableIndex(settings)
	for _, parameter := range settings.LookupParameters() {
		for _, o := range index.tablesDefinedBy(parameter) {
			use := newUse(parameter, o.word)
			use.ReadThrough = index.parametersUsing(o.table, parameter)
			s.applyPolicies(settings, use, o.table)

			found := byName[o.table]
			if found == nil {
				found = &Found{Name: o.table}
				byName[o.table] = found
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

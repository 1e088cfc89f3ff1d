package copyfill

// If a query compares a local part only together with a domain, a fallback copy stores which such pairs it can find. All other addresses of
// a domain then share one answer, and need not be asked. This file lists those pairs. For example, with the query
//
//	SELECT 1 FROM box WHERE address = '%s' OR address IN (SELECT CONCAT('%u', '@', target) FROM alias_domain WHERE name = '%d')
//
//	table          row                                      pair
//	box            ann@example.com                          ann, example.com
//	alias_domain   name old.example, target example.com     ann, old.example
//
// Invariant: the list has each address whose answer may differ from that of an unknown user of its domain.

import (
	"iter"
	"slices"
	"strings"

	"postraft/dict/fallback/copytable"
	"postraft/ops/source/internal/queryshape"
)

// maxAliasAddresses limits the pairs in alias domains, which grow with the product of two tables.
const maxAliasAddresses = 1_000_000

// listAddresses returns the pairs that a query can find. ok is false if they cannot be listed, or would be of no use.
func listAddresses(query Query, tables map[string]*Rows, rule *copytable.Rule) (addresses []copytable.Address, ok bool) {
	plan := query.Plan
	if plan.WholeAddresses == nil || !rule.SplitsAddresses() || rule.IgnoresLocalPart {
		return nil, false
	}
	for _, literal := range plan.Literals {
		addresses = append(addresses, rule.Addresses(literal)...)
	}
	for cell := range comparedCells(plan, tables) {
		addresses = append(addresses, rule.Addresses(cell)...)
	}
	if len(plan.WholeAddresses.OtherDomains) == 0 {
		return addresses, true
	}

	lister := aliasLister{rule: rule, localsOf: localsByDomain(addresses)}
	for _, target := range plan.WholeAddresses.OtherDomains {
		use := plan.Uses[target.Use]
		// WholeAddresses guarantees that the use has exactly one path, which is the column that the query compares with %d.
		aliasColumn := use.Paths[0].Column
		if !lister.addTable(tables[use.Table], aliasColumn, target.Name) {
			return nil, false
		}
	}
	return append(addresses, lister.addresses...), true
}

// comparedCells yields each value that a query may compare with the key.
func comparedCells(plan queryshape.Plan, tables map[string]*Rows) iter.Seq[string] {
	return func(yield func(string) bool) {
		isDone := map[queryshape.Column]bool{} // A query may use a table several times.
		for _, use := range plan.Uses {
			rows := tables[use.Table]
			isCompared := make([]bool, len(rows.columns))
			for i, name := range rows.columns {
				column := queryshape.Column{Table: use.Table, Name: name}
				isCompared[i] = use.Columns[name]&queryshape.Name != 0 && !isDone[column]
				isDone[column] = isDone[column] || isCompared[i]
			}
			for row := range rows.all {
				for _, cell := range row {
					if isCompared[cell.Column] && !yield(cell.Value) {
						return
					}
				}
			}
		}
	}
}

// localsByDomain returns the local parts of some addresses, by each spelling of their domain.
func localsByDomain(addresses []copytable.Address) map[string][]string {
	byDomain := map[string][]string{}
	for _, address := range addresses {
		byDomain[address.Domain] = append(byDomain[address.Domain], address.Local)
	}
	bySpelling := map[string][]string{}
	for domain, locals := range byDomain {
		for _, spelling := range copytable.LooseSpellings(domain) {
			bySpelling[spelling] = append(bySpelling[spelling], distinct(locals)...)
		}
	}
	return bySpelling
}

// An aliasLister collects the addresses in alias domains.
type aliasLister struct {
	rule      *copytable.Rule
	localsOf  map[string][]string // the result of localsByDomain
	addresses []copytable.Address
}

// addTable adds, for each row, the local parts of the target domain to the alias domain. With the alias old.example and the target
// example.com, ann@example.com adds ann@old.example. It returns false if the addresses are too many.
func (l *aliasLister) addTable(rows *Rows, aliasColumn, targetColumn string) bool {
	for row := range rows.all {
		// Only SQL queries have alias domains, so a column has one value, or none for NULL. The target is then "".
		target := strings.Join(slices.Collect(valuesIn(row, rows.index(targetColumn))), "")
		locals := l.localsIn(target)
		for alias := range valuesIn(row, rows.index(aliasColumn)) {
			for domain := range l.rule.Words(alias) {
				for _, local := range locals {
					l.addresses = append(l.addresses, copytable.Address{Local: local, Domain: domain.Text})
				}
			}
		}
		if len(l.addresses) > maxAliasAddresses {
			return false
		}
	}
	return true
}

// localsIn returns the local parts that are stored with a domain. The cell may be untidy, so it is split as a stored address would be.
func (l *aliasLister) localsIn(domain string) []string {
	address := l.rule.Addresses("user@" + domain)[0] // Letters never separate words, so "user" always yields an address.
	var locals []string
	for _, spelling := range copytable.LooseSpellings(address.Domain) {
		locals = append(locals, l.localsOf[spelling]...)
	}
	return locals
}

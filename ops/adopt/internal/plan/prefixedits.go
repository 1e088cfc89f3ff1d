package plan

import (
	"cmp"
	"slices"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/migration"
)

// This file writes the "proxy:" prefixes that proxyprefix.go has chosen into the wanted configuration, and records them:
//
//	virtual_alias_maps = proxy:mysql:/etc/postfix/alias.cf    a prefix, which sends the lookups to proxymap(8)
//	proxy_read_maps = ... proxy:mysql:/etc/postfix/alias.cf   an approval, which allows proxymap(8) to open the table
//
// The record lists what postraft has written, as opposed to the operator. Record.Prefixes has both kinds of entry, and
// baseline.IsApproval tells them apart.
//
// A run goes from the old record to the new one in two steps:
//
//  1. Package baseline removes the prefixes of the old record (Plan.Record) from the baseline, the configuration in memory from which
//     the run plans. So each run decides about each prefix again, and a revert needs no step of its own.
//  2. addProxyPrefixes adds the chosen prefixes to the wanted configuration, and lists them in the new record (Wanted.Record).
//
// An approval stays, in main.cf and in the record, until the migration is reverted. Running processes may still need it.

// addProxyPrefixes adds the prefixes and their approvals, and records both.
func (b *builder) addProxyPrefixes() {
	// The new record starts as a clone of the old one, of which only the approvals carry over.
	record := b.wanted.Record
	record.Prefixes = slices.DeleteFunc(record.Prefixes, func(entry migration.Prefix) bool { return !baseline.IsApproval(entry) })

	for _, t := range b.plan.Tables {
		name := t.Name.String()
		for _, u := range b.plan.prefixedUses(t) {
			b.renames.Add(u.Parameter, u.Word, "proxy:"+u.Parameter.Raw[u.Word.From:u.Word.To])
			record.AddPrefix(migration.Prefix{Parameter: u.Parameter.String(), Table: name})
			b.approve(name)
		}
	}
	// A repeated run must arrive at the same record.
	slices.SortFunc(record.Prefixes, func(a, b migration.Prefix) int {
		return cmp.Or(cmp.Compare(a.Parameter, b.Parameter), cmp.Compare(a.Table, b.Table))
	})
}

// approve asks for the approval of a table, given as type:name, and records it.
func (b *builder) approve(table string) {
	b.wanted.Proxied.Add(baseline.ReadApprovals, "proxy:"+table)
	if !b.plan.isNamedInApprovals(table) { // A revert must not remove an approval that the operator has written.
		b.wanted.Record.AddPrefix(migration.Prefix{Parameter: baseline.ReadApprovals, Table: table})
	}
}

// isNamedInApprovals reports whether proxy_read_maps already names a table itself, rather than through another parameter.
func (p *Plan) isNamedInApprovals(table string) bool {
	words := p.Settings.TableWords(p.Settings.Parameter(baseline.ReadApprovals))
	return slices.ContainsFunc(words, func(word *maincf.TableWord) bool {
		named, _ := p.Settings.Expand(word.Text) // A word that cannot be expanded stays as it is.
		return named == table
	})
}

// LosesPrefix reports whether the plan removes a prefix that an earlier run has added. Postfix processes that are already running will
// keep looking that table up through proxymap(8) until they exit.
func (p *Plan) LosesPrefix() bool {
	return slices.ContainsFunc(p.Record.Prefixes, func(entry migration.Prefix) bool {
		t := findTable(p.Tables, entry.Table)
		return !baseline.IsApproval(entry) && t != nil && !p.GainsPrefix(t)
	})
}

// withoutPrefixes returns an expanded value without the prefixes that the plan adds.
func (p *Plan) withoutPrefixes(value string) string {
	var replacements []maincf.Replacement
	for _, word := range maincf.TableWords(value) {
		if t := findTable(p.Tables, word.Text); t != nil && p.GainsPrefix(t) {
			replacements = append(replacements, maincf.Replacement{From: word.From, To: word.To, Text: dict.TrimProxy(word.Text)})
		}
	}
	return maincf.Replace(value, replacements)
}

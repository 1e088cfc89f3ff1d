package plan

import (
	"cmp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/internal/relay/adopted"
)

// This file writes the "proxy:" prefixes that proxyprefix.go has chosen into the wanted configuration, and records them:
//
//	virtual_alias_maps = proxy:mysql:/etc/postfix/alias.cf
//	proxy_read_maps = ... proxy:mysql:/etc/postfix/alias.cf
//
// The record is the file postraft.adopted. It tells these prefixes from those that the operator has written. Each later run first removes
// them from its baseline, which is the configuration in memory from which it plans. So it decides about each prefix again, and a revert
// needs no step of its own.

// addProxyPrefixes adds the prefixes and their approvals, and records both.
func (b *builder) addProxyPrefixes() {
	const approvalParam = "proxy_read_maps"
	record := b.wanted.Record
	record.Prefixes = slices.DeleteFunc(record.Prefixes, func(prefix adopted.Prefix) bool { return prefix.Place != approvalParam })
	for _, t := range b.plan.Tables {
		name := t.Name.String()
		for _, u := range b.plan.prefixedUses(t) {
			b.renames.add(u.Parameter, u.word, "proxy:"+u.Parameter.Raw[u.word.From:u.word.To])
			b.wanted.Proxied.Add(approvalParam, "proxy:"+name)
			record.AddPrefix(adopted.Prefix{Place: u.Parameter.String(), Table: name})
			if !strings.Contains(b.plan.Baseline.Parameter(approvalParam).Raw, name) {
				record.AddPrefix(adopted.Prefix{Place: approvalParam, Table: name})
			}
		}
	}
	// A repeated run must arrive at the same record.
	slices.SortFunc(record.Prefixes, func(a, b adopted.Prefix) int {
		return cmp.Or(cmp.Compare(a.Place, b.Place), cmp.Compare(a.Table, b.Table))
	})
}

// undoProxyPrefixes removes the recorded prefixes from the baseline. It leaves the approvals in proxy_read_maps, which are removed only
// when the migration is reverted.
func (p *Plan) undoProxyPrefixes() {
	renames := renames{}
	for _, parameter := range p.Baseline.Parameters {
		for _, word := range p.Baseline.TableWords(parameter) {
			if p.isRecordedPrefix(parameter, word) && !observe.IsListOfUnusedTables(parameter.Name) {
				renames.add(parameter, word, strings.TrimPrefix(parameter.Raw[word.From:word.To], "proxy:"))
			}
		}
	}
	for parameter, value := range renames.values() {
		p.Baseline.Set(parameter, value)
	}
}

// isRecordedPrefix reports whether a migration has added the prefix of a table, or in proxy_read_maps the table itself.
func (p *Plan) isRecordedPrefix(parameter *observe.Parameter, word *maincf.Mention) bool {
	table, _ := p.Baseline.Expand(word.Text)
	return slices.Contains(p.Record.Prefixes, adopted.Prefix{Place: parameter.String(), Table: table})
}

// LosesPrefix reports whether the plan removes a prefix that an earlier run has added. Postfix processes that are already running will
// keep looking that table up through proxymap(8) until they exit.
func (p *Plan) LosesPrefix() bool {
	return slices.ContainsFunc(p.Record.Prefixes, func(prefix adopted.Prefix) bool {
		t := p.byName[prefix.Table]
		return !observe.IsListOfUnusedTables(prefix.Place) && t != nil && !p.GainsPrefix(t)
	})
}

// withoutPrefixes returns an expanded value without the prefixes that the plan adds.
func (p *Plan) withoutPrefixes(value string) string {
	var replacements []maincf.Replacement
	for _, word := range maincf.Mentions(value) {
		if t := p.byName[word.Text]; t != nil && p.GainsPrefix(t) {
			replacements = append(replacements, maincf.Replacement{From: word.From, To: word.To, Text: dict.TrimProxy(word.Text)})
		}
	}
	return maincf.Replace(value, replacements)
}

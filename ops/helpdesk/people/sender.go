package people

import (
	"maps"
	"slices"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/api"
)

// This file updates the tables that rewrite senders when a person is renamed from the address p.from to p.to. For example, when Carol
// Smith becomes Carol Jones, her login name must stop sending under the old address:
//
//	before:  csmith   carol.smith@example.com
//	after:   csmith   carol.jones@example.com
//
// Entries that cannot be updated get a remark in the report.

const senderCanonicalMaps = "sender_canonical_maps"

// genericMaps rewrite senders and recipients as a message leaves the relay.
func genericMaps() []string {
	return []string{"smtp_generic_maps", "lmtp_generic_maps"}
}

// sendUnderNewName plans to replace the old address with the new one in the values of the tables of some parameters. It builds on the
// changes that are already planned for those entries.
func (p *namePlanner) sendUnderNewName(parameters ...string) {
	for _, table := range p.tablesUsedAs(parameters...) {
		for key := range p.Containing(table, mailaddr.LocalPart(p.from)) {
			at := api.Place{Table: table, Key: string(key)}
			p.set(at, p.renamedIn(p.planned(at)))
		}
	}
}

// rewritesToOwnAddress reports whether an entry rewrites a sender to another of the person's addresses, as "carol@ carol.smith@" does.
// A rename copies the entries of the old address to the new one, but must skip this kind, which would bring the old name back.
func (p *namePlanner) rewritesToOwnAddress(setting Entry) bool {
	senderTables := p.tablesUsedAs(append(genericMaps(), senderCanonicalMaps)...)
	return slices.Contains(senderTables, setting.Table) && slices.ContainsFunc(allRecipientsOf(setting.Item), p.person.has)
}

// reportRemainingSenders adds a remark for each entry that still rewrites a sender to an earlier address of the person, and for the
// tables that could not be searched.
func (p *namePlanner) reportRemainingSenders() {
	parameters := append(genericMaps(), senderCanonicalMaps)
	for _, table := range p.tablesUsedAs(parameters...) {
		for key := range p.containingAny(table, slices.Sorted(maps.Keys(p.person.stems))) {
			p.reportRemainingSender(api.Place{Table: table, Key: string(key)})
		}
	}
	if slices.ContainsFunc(parameters, p.hasUnsearchableTable) {
		p.remark("A table that cannot be searched here rewrites senders. If it names " + p.from + ", mail is still sent under that address.")
	}
}

// hasUnsearchableTable reports whether main.cf lists more tables in a parameter than the planner can read, such as a local file.
func (p *namePlanner) hasUnsearchableTable(parameter string) bool {
	if p.Tracer == nil {
		return false // Postfix's configuration is unknown.
	}
	configured := dict.Words(p.Tracer(p.draft.Current).Config.Value(parameter))
	searchable := p.tablesUsedAs(parameter)
	return len(configured) > len(searchable)
}

// reportRemainingSender adds a remark if an entry will still rewrite a sender to an earlier address of the person.
func (p *namePlanner) reportRemainingSender(at api.Place) {
	senders := recipientsOf(p.planned(at).Permanent) // The value has the syntax of a recipient list.
	for _, sender := range distinct(senders) {
		isNewAddress := sender == p.to || p.withoutExtension(sender) == p.to
		if isNewAddress || !p.person.has(sender) {
			continue
		}
		p.remark("The table " + at.Table + " still makes " + at.Key + " send as " + sender + ".")
	}
}

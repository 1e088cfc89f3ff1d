package people

import (
	"slices"

	"postraft/dict"
	"postraft/ops/api"
)

// Postfix can rewrite the sender of a message, for example the login name csmith to carol.smith@example.com. After a change of name,
// such an entry would keep the person sending under the old address. This file lets it follow.

const senderCanonicalMaps = "sender_canonical_maps"

// genericMaps rewrite senders and recipients as a message leaves the relay.
func genericMaps() []string {
	return []string{"smtp_generic_maps", "lmtp_generic_maps"}
}

// sendUnderNewName replaces the old address in the values of the tables of some parameters.
func (p *namePlanner) sendUnderNewName(parameters ...string) {
	for _, table := range p.tablesUsedAs(parameters...) {
		for key := range p.Containing(table, userOf(p.from)) {
			at := api.Place{Table: table, Key: string(key)}
			p.set(at, p.renamedIn(p.planned(at)))
		}
	}
}

// rewritesToOwnAddress reports whether an entry makes the old address send under another of the person's addresses, as
// "carol@ carol.smith@" does. A copy of it for the new address would bring the old name back.
func (p *namePlanner) rewritesToOwnAddress(setting Entry) bool {
	senderTables := p.tablesUsedAs(append(genericMaps(), senderCanonicalMaps)...)
	return slices.Contains(senderTables, setting.Table) && slices.ContainsFunc(allRecipientsOf(setting.Item), p.person.has)
}

// reportRemainingSenders adds a remark for each entry that still rewrites a sender to an earlier address of the person, and for the
// tables that could not be searched.
func (p *namePlanner) reportRemainingSenders() {
	parameters := append(genericMaps(), senderCanonicalMaps)
	for _, table := range p.tablesUsedAs(parameters...) {
		for _, stem := range p.person.stems {
			for key := range p.Containing(table, stem) {
				p.reportRemainingSender(api.Place{Table: table, Key: string(key)})
			}
		}
	}
	if p.Tracer == nil {
		return
	}
	config := p.Tracer(p.draft.Current).Config
	for _, parameter := range parameters {
		if len(dict.Words(config.Value(parameter))) > len(p.tablesUsedAs(parameter)) {
			p.remark("A table that cannot be searched here rewrites senders. If it names " + p.from + ", mail is still sent under that address.")
			return
		}
	}
}

func (p *namePlanner) reportRemainingSender(at api.Place) {
	for _, sender := range recipientsOf(p.planned(at).Permanent) {
		remark := "The table " + at.Table + " still makes " + at.Key + " send as " + sender + "."
		if p.withoutExtension(sender) != p.to && sender != p.to && p.person.has(sender) && !slices.Contains(p.report.Remarks, remark) {
			p.remark(remark)
		}
	}
}

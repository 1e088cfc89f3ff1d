package probing

import (
	"strings"

	"postraft/dict/internal/copytable"
)

// Renewing all answers of a large copy takes minutes. This file finds those that a changed row probably concerns, so that a disabled
// mailbox leaves the copy in the next round. A wrong choice only delays an answer until its turn.

// A change has the names in the rows that have changed.
type change struct {
	locals       nameSet // also bare names
	addresses    nameSet
	domains      nameSet
	wholeDomains nameSet // from rows without an address, which may describe the domain itself
}

func changeOf(rows []*row) change {
	c := change{locals: nameSet{}, addresses: nameSet{}, domains: nameSet{}, wholeDomains: nameSet{}}
	for _, r := range rows {
		var standalone []string
		hasAddress := false
		for _, name := range r.names {
			local, domain, isAddress := splitAddress(name.text)
			if !isAddress {
				domain = name.text
			}
			c.locals[local] = true
			c.domains[domain] = true
			if isAddress && local != "" {
				c.addresses[name.text] = true
				hasAddress = true
			} else {
				standalone = append(standalone, domain)
			}
		}
		for _, domain := range standalone {
			c.wholeDomains[domain] = c.wholeDomains[domain] || !hasAddress
		}
	}
	delete(c.locals, "")
	return c
}

// urgencyOf returns how soon a probe should be asked after the change.
func (c change) urgencyOf(pr *probe, delimiters string) urgency {
	key := copytable.Split(pr.key, delimiters)
	isForDomain := key.User == "" || key.User == copytable.AnyUser
	switch {
	case c.locals[key.User] || c.locals[key.LocalPart()] || c.domains[pr.key] || isForDomain && c.domains[key.Domain]:
		return direct
	case c.wholeDomains[key.Domain]:
		return indirect
	}
	for value := range strings.SplitSeq(pr.answer.Value, ",") {
		if _, domain, _ := splitAddress(value); c.addresses[value] || c.wholeDomains[domain] {
			return indirect
		}
	}
	return routine
}

// hasten raises the urgency of the probes that some rows concern.
func (p *Prober) hasten(rows []*row) {
	c := changeOf(rows)
	for _, pr := range p.probes {
		pr.urgency = max(pr.urgency, c.urgencyOf(pr, p.query.Delimiters))
	}
	p.queue = nil
}

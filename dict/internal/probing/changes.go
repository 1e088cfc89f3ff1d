package probing

import (
	"strings"

	"postraft/dict/internal/copytable"
)

// Renewing all answers of a large copy takes minutes. This file finds the probes that a changed row probably concerns, so that a disabled
// mailbox leaves the copy in the next round. A wrong choice only delays an answer until its turn. For example:
//
//	changed row        asked first (direct)             asked next (indirect)
//	ann@example.com    every key with the user "ann"    the aliases whose values have ann@example.com
//	example.com        the keys for that domain itself  its addresses, and the aliases that lead into it

// A change has the names in the rows that have changed.
type change struct {
	locals       nameSet // also bare names
	addresses    nameSet
	domains      nameSet
	wholeDomains nameSet // from rows without an address, which may describe the domain itself
}

// changeOf collects the names of some changed rows.
func changeOf(rows []*row) change {
	c := change{locals: nameSet{}, addresses: nameSet{}, domains: nameSet{}, wholeDomains: nameSet{}}
	for _, r := range rows {
		c.addRow(r)
	}
	delete(c.locals, "")
	return c
}

func (c change) addRow(r *row) {
	var bareDomains []string
	hasAddress := false
	for _, name := range r.names {
		local, domain, isAddress := splitAddress(name.text)
		if !isAddress {
			domain = name.text // A name without "@" may be a local part or a domain, so it counts as both.
		}
		c.locals[local] = true
		c.domains[domain] = true
		if isAddress && local != "" {
			c.addresses[name.text] = true
			hasAddress = true
		} else {
			bareDomains = append(bareDomains, domain)
		}
	}
	if hasAddress {
		return // The row describes that address, even if it also has a column with the domain.
	}
	for _, domain := range bareDomains {
		c.wholeDomains[domain] = true
	}
}

// urgencyOf returns how soon a probe should be asked after the change.
func (c change) urgencyOf(pr *probe, delimiters string) urgency {
	key := copytable.Split(pr.key, delimiters)
	isForDomain := key.User == "" || key.User == copytable.AnyUser
	hasChangedUser := c.locals[key.User] || c.locals[key.LocalPart()]            // without or with its extension
	isChangedDomain := c.domains[pr.key] || isForDomain && c.domains[key.Domain] // example.com or @example.com
	switch {
	case hasChangedUser || isChangedDomain:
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

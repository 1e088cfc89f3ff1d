package people

import (
	"slices"

	"postraft/ops/route"
)

// This file finds the entries that concern a person. Tracing every alias of a large site would take minutes, so it searches for text
// first. All spellings of an address share its stem, which is the local part without an extension. One round has three steps:
//
//  1. Collect the entries that mention the stem of a known address, such as "carol".
//  2. Trace each of them, and put it into a group of Person.
//  3. Note the further addresses that this has revealed, such as jobs@.
//
// A list may name Carol as jobs@, so a new stem starts another round. The set of stems only grows, which ends the search.

// Find returns the person with an address from ParseAddress. also has further addresses that are known to be theirs.
func (d *Directory) Find(address string, also ...string) Person {
	return d.find(d.identify(append([]string{address}, also...)...))
}

func (d *Directory) find(id identity) Person {
	person := Person{addresses: id.roots}
	for {
		stems := distinct(person.stems, d.stemsOf(person.allAddresses()))
		if len(stems) == len(person.stems) {
			break
		}
		person = d.findByStems(id, stems)
	}
	person.IsInUse = d.isInUse(Draft(nil).Permanent, d.usualHop(person.Address))
	if d.outsideAliases().isPartial {
		person.Remarks = append(person.Remarks, "Aliases in pattern tables or outside postraft could not all be followed.")
	}
	return person
}

func (d *Directory) stemsOf(addresses []string) []string {
	var stems []string
	for _, address := range addresses {
		stems = append(stems, d.stemOf(address))
	}
	return stems
}

// findByStems is one round of the search.
func (d *Directory) findByStems(id identity, stems []string) Person {
	var entries []Entry
	var hops []route.Hop
	for _, stem := range stems {
		entries = append(entries, d.mentioning(stem)...)
		hops = append(hops, d.outsideAliases().byStem[stem]...)
	}
	slices.SortFunc(entries, func(a, b Entry) int { return comparePlaces(a.Place, b.Place) })
	entries = slices.CompactFunc(entries, func(a, b Entry) bool { return a.Place == b.Place })

	var person Person
	d.Batch(func() {
		// A batch runs again when lookups were missing, so each run starts without the verdicts of the last.
		person = Person{
			Address:   id.roots[0],
			addresses: slices.Clone(id.roots),
			stems:     stems,
			judge:     d.newJudge(id),
		}
		for _, entry := range entries {
			person.addEntry(entry)
		}
		person.addOutside(hops)
		person.addIndirect()
	})
	return person
}

// addEntry puts an entry into its group, if it concerns the person at all.
func (p *Person) addEntry(entry Entry) {
	address := p.judge.addressOf(entry.Place)
	recipients := allRecipientsOf(entry.Item)
	isOwnKey := p.has(address)
	switch {
	case slices.Contains(p.judge.copyTables(), entry.Table):
		if isOwnKey || slices.ContainsFunc(recipients, p.has) {
			p.Copies = append(p.Copies, entry)
		}
	case isOwnKey && p.judge.isRoot(p.judge.usualHop(address)):
		p.Forwards = append(p.Forwards, entry)
	default:
		p.addAlias(entry, address)
	}
	if !isOwnKey && slices.ContainsFunc(recipients, p.mayHave) {
		p.addUndecided(entry)
	}
}

// addAlias groups the alias of an address other than the person's mailbox. The cases go from the closest relation to the loosest.
func (p *Person) addAlias(alias Entry, address string) {
	permanent := recipientsOf(alias.Permanent)
	switch {
	case p.judge.isAloneIn(permanent):
		p.addSoleAlias(alias, address)
	case slices.ContainsFunc(permanent, p.has):
		p.Lists = append(p.Lists, alias)
	case slices.ContainsFunc(recipientsOf(alias.Temporary), p.has):
		p.StandsIn = append(p.StandsIn, alias)
	case p.has(address):
		// Another table makes jobs@ Carol's address, and this entry forwards it to somebody else.
		p.Forwards = append(p.Forwards, alias)
	case p.has(p.judge.withoutExtension(address)):
		// carol+news@ leads elsewhere. It may be Carol's, but with the delimiter "-", carol-ann@ looks just the same.
		p.addUndecided(alias)
	}
}

// addSoleAlias adds an alias that leads to nobody but the person.
func (p *Person) addSoleAlias(entry Entry, address string) {
	// A catch-all and an alias that passes to a successor are not addresses to close, and must keep their place in lists.
	if isDomainWide(entry.Key) || slices.Contains(p.judge.handedOver, entry.Key) {
		p.Others = append(p.Others, entry)
		return
	}
	switch p.judge.ownerOf(address) {
	case thePerson:
		p.Others = append(p.Others, entry)
		if !slices.Contains(p.addresses, address) {
			p.addresses = append(p.addresses, address)
		}
	case somebodyElse:
		p.Colleagues = append(p.Colleagues, entry)
	case unknownOwner:
		p.addUndecided(entry)
	}
}

func (p *Person) addUndecided(entry Entry) {
	if !slices.ContainsFunc(p.Undecided, func(other Entry) bool { return other.Place == entry.Place }) {
		p.Undecided = append(p.Undecided, entry)
	}
}

// addOutside adds the aliases in tables such as /etc/aliases: the person's own forwards, and those of hops that lead to the person.
func (p *Person) addOutside(hops []route.Hop) {
	j := p.judge
	for _, root := range j.roots {
		if hop := j.usualHop(root); hop.HasOwnAlias() && j.isOutside(hop) {
			p.Outside = append(p.Outside, root)
		}
	}
	for _, hop := range hops {
		if slices.ContainsFunc(hop.Next, p.has) {
			p.Outside = append(p.Outside, hop.Address)
		}
	}
	p.Outside = distinct(p.Outside)
}

// addIndirect finds the indirect addresses. They are among Outside, or in alias domains.
func (p *Person) addIndirect() {
	j := p.judge
	candidates := slices.Clone(p.Outside)
	for _, address := range p.addresses {
		candidates = append(candidates, j.aliasDomainForms(address)...)
	}
	for _, address := range distinct(candidates) {
		if j.owns(address) && !slices.Contains(p.addresses, address) {
			p.indirect = append(p.indirect, address)
		}
	}
}

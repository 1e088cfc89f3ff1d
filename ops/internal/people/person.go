package people

import (
	"slices"

	"postraft/ops/api"
	"postraft/ops/route"
)

// A Person has the entries that concern an address. Each list is sorted by key. For example, for carol@:
//
//	carol@   carol@, phone@     Forwards
//	jobs@    carol@             Others
//	boss@    carol@             Colleagues, if boss@ has a mailbox
//	sales@   ann@, carol@       Lists
//	ann@     carol@ until May   StandsIn
type Person struct {
	Address string // folded
	IsInUse bool   // the address is known to have a mailbox or an alias

	Forwards   []Entry // the aliases of the address itself
	Others     []Entry // the person's other addresses
	Colleagues []Entry // aliases that lead only to the person, but whose address has or may have a mailbox of its own
	Lists      []Entry // aliases that also have other recipients
	StandsIn   []Entry // aliases that include the person only until their temporary value expires
	Copies     []Entry // blind copies of the person's mail, and those that the person gets
	Undecided  []Entry // entries that may concern the person; one can be in another list too

	// Outside has the addresses that concern the person through a pattern table, or through one outside postraft.
	Outside []string

	// Remarks say in complete sentences what could not be searched.
	Remarks []string

	judge     *judge
	stems     []string // that were searched for; see stemOf
	addresses []string // the roots of the identity, and the addresses of Others

	// indirect has the person's addresses without an entry in a hash table, such as carol@old.example in an alias domain. They lead to
	// one of the other addresses, and end with it.
	indirect []string
}

// allAddresses returns a new list of the direct and the indirect addresses.
func (p *Person) allAddresses() []string {
	return slices.Concat(p.addresses, p.indirect)
}

// Find returns the person with an address from ParseAddress. also has further addresses that are known to be theirs.
func (d *Directory) Find(address string, also ...string) Person {
	return d.find(d.identify(append([]string{address}, also...)...))
}

// find searches for the stems of the known addresses. That can reveal further addresses, so it repeats until it finds no new stem.
func (d *Directory) find(id identity) Person {
	outside := d.outsideAliases()
	person := Person{addresses: id.roots}
	for {
		stems := slices.Clone(person.stems)
		for _, address := range person.allAddresses() {
			stems = append(stems, d.stemOf(address))
		}
		stems = distinct(stems)
		if len(stems) == len(person.stems) {
			break
		}
		person = d.findByStems(id, stems)
	}
	person.IsInUse = d.isInUse(Draft(nil).Permanent, d.usualHop(person.Address))
	if outside.isPartial {
		person.Remarks = append(person.Remarks, "Aliases in pattern tables or outside postraft could not all be followed.")
	}
	return person
}

// findByStems is one round of find. It collects the entries that mention some stems, and classifies each of them once.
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
		person = Person{Address: id.roots[0], judge: d.newJudge(id), stems: stems, addresses: slices.Clone(id.roots)}
		for _, entry := range entries {
			person.addEntry(entry)
		}
		person.addOutside(hops)
		person.addIndirect()
	})
	return person
}

// ownerOf spares the tracer the many members of a long list that cannot be the person.
func (p *Person) ownerOf(recipient string) owner {
	if !slices.Contains(p.stems, p.judge.stemOf(recipient)) {
		return somebodyElse
	}
	return p.judge.ownerOf(recipient)
}

// has reports whether a recipient is one of the person's addresses.
func (p *Person) has(recipient string) bool {
	return p.ownerOf(recipient) == thePerson
}

// mayHave reports whether a recipient may be the person, but a table that cannot be read decides it.
func (p *Person) mayHave(recipient string) bool {
	return p.ownerOf(recipient) == unknownOwner && !slices.Contains(p.judge.private, recipient)
}

// addEntry sorts an entry into its list, if it concerns the person at all. The first matching case wins; see Person for examples.
func (p *Person) addEntry(entry Entry) {
	j := p.judge
	address := j.addressOf(entry.Place)
	permanent := recipientsOf(entry.Permanent)
	all := slices.Concat(permanent, recipientsOf(entry.Temporary))

	switch {
	case slices.Contains(j.copyTables(), entry.Table):
		if p.has(address) || slices.ContainsFunc(all, p.has) {
			p.Copies = append(p.Copies, entry)
		}
	case p.has(address) && j.isRoot(j.usualHop(address)):
		p.Forwards = append(p.Forwards, entry)
	case j.isAloneIn(permanent):
		p.addSoleAlias(entry, address)
	case slices.ContainsFunc(permanent, p.has):
		p.Lists = append(p.Lists, entry)
	case slices.ContainsFunc(all, p.has):
		p.StandsIn = append(p.StandsIn, entry)
	case p.has(address):
		// The key is the person's, although this entry names only others.
		p.Forwards = append(p.Forwards, entry)
	case p.has(j.withoutExtension(address)):
		// carol+news@ leads elsewhere. It may be Carol's, but with the delimiter "-", carol-ann@ looks just the same.
		p.Undecided = append(p.Undecided, entry)
		return
	}
	if slices.ContainsFunc(all, p.mayHave) && !p.has(address) {
		p.Undecided = append(p.Undecided, entry)
	}
}

// addSoleAlias adds an alias that leads to nobody but the person.
func (p *Person) addSoleAlias(entry Entry, address string) {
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
		p.Undecided = append(p.Undecided, entry)
	}
}

// addOutside adds what concerns the person without an entry of its own in a hash table.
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

// Transferable returns the keys that Departure.HandOver may have.
func (p *Person) Transferable() []string {
	var keys []string
	for _, entry := range slices.Concat(p.Others, p.Colleagues) {
		keys = append(keys, entry.Key)
	}
	return distinct(keys)
}

// Doubtful returns the addresses that count as somebody else's, although they may be the person's; see Departure.SamePerson.
func (p *Person) Doubtful() []string {
	addresses := p.targets()
	for _, entry := range p.Colleagues {
		addresses = append(addresses, p.judge.addressOf(entry.Place))
	}
	return slices.DeleteFunc(distinct(addresses), func(address string) bool {
		_, err := ParseAddress(address)
		return err != nil
	})
}

// targets returns the addresses of others to which the person's mail is forwarded permanently.
func (p *Person) targets() []string {
	var targets []string
	for _, forward := range p.Forwards {
		for _, recipient := range recipientsOf(forward.Permanent) {
			if !p.has(recipient) {
				targets = append(targets, p.judge.addressOf(api.Place{Key: recipient}))
			}
		}
	}
	return distinct(targets)
}

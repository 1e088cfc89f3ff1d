package people

import (
	"slices"

	"postraft/ops/route"
)

// This file finds the entries that concern one person.
//
// Postfix has no record of a person, so the search rests on this model:
//
//   - A person owns the address that the caller has named, and each alias that has no mailbox and leads to nobody else.
//   - All spellings of an address have the same stem.
//   - An entry concerns the person if its key or one of its recipients is a spelling of an address that the person owns.
//
// Only a trace can tell who owns a spelling, and tracing every alias of a large site would take minutes. So each round searches the
// tables for the stems as text, and traces only the matches. An alias that turns out to be the person's can have a new stem, which
// starts another round. The set of stems only grows, so the search ends.
//
// For example, with these virtual aliases, Find("carol@example.com") takes two rounds:
//
//	jobs@example.com    carol
//	board@example.com   jobs@example.com, ann@example.com
//	press@example.com   carol@partner.example
//
// The first round searches for "carol". It finds that Carol owns jobs@, and that press@ leads to another Carol. The second round also
// searches for "jobs", and finds that she is a member of board@. That reveals no further stem.

// Find returns the person who owns an address. otherAddresses are known to be theirs too. All addresses must come from ParseAddress.
func (d *Directory) Find(address string, otherAddresses ...string) Person {
	addresses := append([]string{address}, otherAddresses...)
	return d.findByIdentity(d.identify(addresses...))
}

func (d *Directory) findByIdentity(id identity) Person {
	return d.searchInRounds(id, func(all []*Entry) []*Entry { return all })
}

// An entrySelector returns those matches of the text search that are worth tracing. It must not change its argument.
type entrySelector func(matches []*Entry) []*Entry

// searchInRounds runs rounds of the search until one reveals no new stem.
func (d *Directory) searchInRounds(id identity, toTrace entrySelector) Person {
	var person Person
	stems := d.stemsOf(id.roots)
	owners := d.newOwnership(id)
	for {
		person = d.searchRound(owners, stems, toTrace)
		owners = person.owners
		knownStems := distinct(stems, d.stemsOf(person.allAddresses()))
		if len(knownStems) == len(stems) {
			break
		}
		stems = knownStems
	}

	person.IsInUse = d.isInUse(permanentVersion, d.permanentHop(person.Address))
	if d.outsideAliases().isPartial {
		person.Remarks = append(person.Remarks, UnsearchedLists)
	}
	return person
}

func (d *Directory) stemsOf(addresses []string) []string {
	var stems []string
	for _, address := range addresses {
		stems = append(stems, d.stemOf(address))
	}
	return distinct(stems)
}

// searchRound returns the person as far as the aliases that mention one of the stems reveal them. known has the verdicts of the
// earlier rounds, so that no address is traced twice.
func (d *Directory) searchRound(known *ownership, stems []string, toTrace entrySelector) Person {
	candidates := d.mentioningAny(stems)
	entries := toTrace(candidates)
	var outsideAliases []route.Hop
	for _, stem := range stems {
		outsideAliases = append(outsideAliases, d.outsideAliases().byStem[stem]...)
	}

	var person Person
	d.Batch(func() {
		// Batch repeats this function until the relay has answered all lookups. Each run starts with an empty Person, because the
		// conclusions of the previous run rest on missing answers.
		person = Person{
			Address:    known.roots[0],
			addresses:  slices.Clone(known.roots),
			stems:      setOf(stems),
			candidates: candidates,
			owners:     known.clone(),
		}
		for _, entry := range entries {
			if d.mustStop() {
				return
			}
			d.addEntry(&person, *entry)
		}
		person.addresses = withoutRepeats(person.addresses)
		person.Outside = d.outsideAddresses(&person, outsideAliases)
		person.indirect = d.indirectAddresses(&person)
	})
	return person
}

// withoutRepeats deletes all but the first occurrence of each address.
func withoutRepeats(addresses []string) []string {
	isSeen := map[string]bool{}
	return slices.DeleteFunc(addresses, func(address string) bool {
		isRepeat := isSeen[address]
		isSeen[address] = true
		return isRepeat
	})
}

// outsideAddresses returns the addresses that concern a person through a table that cannot be searched, such as /etc/aliases. They are
// the person's own addresses that such a table forwards, and those of the candidates that have the person as a recipient.
func (d *Directory) outsideAddresses(person *Person, candidates []route.Hop) []string {
	var addresses []string
	for _, address := range person.owners.roots {
		hop := d.permanentHop(address)
		if hop.HasOwnAlias() && d.isOutside(hop) {
			addresses = append(addresses, address)
		}
	}
	for _, alias := range candidates {
		if slices.ContainsFunc(alias.Next, person.has) {
			addresses = append(addresses, alias.Address)
		}
	}
	return distinct(addresses)
}

// indirectAddresses returns the addresses that a person owns although no searchable entry has them as its key. Each is either an alias
// in an outside table, or exists through an entry such as "@old.example @example.com".
func (d *Directory) indirectAddresses(person *Person) []string {
	candidates := slices.Clone(person.Outside)
	for _, address := range person.addresses {
		candidates = append(candidates, d.aliasDomainForms(address)...)
	}
	var indirect []string
	for _, address := range without(distinct(candidates), distinct(person.addresses)) {
		if d.mustStop() {
			break
		}
		if person.owners.owns(address) {
			indirect = append(indirect, address)
		}
	}
	return indirect
}

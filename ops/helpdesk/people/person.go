package people

import (
	"slices"

	"postraft/dict"
	"postraft/ops/api"
)

// A Person is the result of Directory.Find: the entries that concern somebody, grouped by their relation to that person. find.go defines
// the terms, and has an example.
//
// Each group is sorted by key. An entry is in at most one of them, apart from Undecided.
type Person struct {
	Address string // folded
	IsInUse bool   // the address is known to have a mailbox or an alias

	Forwards   []Entry // the aliases of the address itself
	Aliases    []Entry // aliases that lead only to the person, and have no mailbox
	Colleagues []Entry // aliases that lead only to the person, but whose address has or may have a mailbox of its own
	Lists      []Entry // aliases that also have other recipients
	StandsIn   []Entry // aliases that include the person only until their temporary value expires
	Copies     []Entry // blind copies of the person's mail, and those that the person gets
	Undecided  []Entry // entries that may concern the person, but the readable tables do not tell

	// Outside has the addresses that concern the person through a pattern table, or through one outside postraft.
	Outside []string

	// Remarks say in complete sentences what could not be searched.
	Remarks []string

	// addresses are those that a departure must close: the ones that the caller has named, and those of Aliases.
	addresses []string

	// indirect has the person's addresses without an entry in a hash table, such as carol@old.example in an alias domain. They lead to
	// one of the other addresses, and end with it.
	indirect []string

	// stems are the local parts, without extensions, of all these addresses, such as "carol" and "jobs".
	stems map[string]bool

	// candidates are the entries that mention one of the stems, sorted by place.
	candidates []*Entry

	// owners traces a recipient to decide whether it means this person.
	owners *ownership
}

// allAddresses returns a new list of the direct and the indirect addresses.
func (p *Person) allAddresses() []string {
	return slices.Concat(p.addresses, p.indirect)
}

// ownerOf returns whose address a recipient is. A list can have thousands of members, so only those with one of the person's stems are traced.
func (p *Person) ownerOf(recipient string) owner {
	if !p.stems[p.owners.stemOf(recipient)] {
		return somebodyElse
	}
	return p.owners.ownerOf(recipient)
}

// has reports whether a recipient is one of the person's addresses.
func (p *Person) has(recipient string) bool {
	return p.ownerOf(recipient) == thePerson
}

// replacedIn returns a list with another address in the place of the person. An empty replacement only removes the person.
func (p *Person) replacedIn(list dict.Layer, replacement string) []byte {
	return rewriteList(list, func(recipient string) string {
		if p.has(recipient) {
			return replacement
		}
		return recipient
	})
}

// mayHave reports whether a recipient may be the person, but a table that cannot be read decides it.
func (p *Person) mayHave(recipient string) bool {
	return p.ownerOf(recipient) == unknownOwner && !slices.Contains(p.owners.private, recipient)
}

// Transferable returns the keys of the aliases that lead only to the person. Departure.HandOver can give them to a successor.
func (p *Person) Transferable() []string {
	var keys []string
	for _, entry := range slices.Concat(p.Aliases, p.Colleagues) {
		keys = append(keys, entry.Key)
	}
	return distinct(keys)
}

// Doubtful returns the addresses that count as somebody else's, although they may be the person's; see Departure.SamePerson.
func (p *Person) Doubtful() []string {
	addresses := p.targets()
	for _, entry := range p.Colleagues {
		addresses = append(addresses, p.owners.addressOf(entry.Place))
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
				targets = append(targets, p.owners.addressOf(api.Place{Key: recipient}))
			}
		}
	}
	return distinct(targets)
}

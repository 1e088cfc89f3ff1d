// Package people views raft tables by person: which aliases lead to an address, and which entries change when its owner leaves.
//
// Postfix has no table of people. A person is an address, together with the aliases that lead nowhere else. This package only computes
// edits. It neither authorizes nor commits them.
package people

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/internal/domains"
)

// A Directory is the tables of a site, as far as one caller may see them.
type Directory struct {
	domains.Site

	// ListTables are the hash tables whose values are lists of recipients.
	ListTables []string

	// Containing yields the items of a table whose key, values or notes contain a text, ignoring case. A key is valid until the next one
	// is yielded.
	Containing func(table, text string) iter.Seq2[[]byte, dict.Item]
}

// An Entry is an item with its place.
type Entry struct {
	Table string
	Key   string
	dict.Item
}

// A Person has the aliases that concern an address. Each list is sorted by key.
type Person struct {
	Address string // folded

	Forwards []Entry // the aliases of the address itself
	Others   []Entry // the aliases that lead to nobody else
	Lists    []Entry // those that also have other recipients
	StandsIn []Entry // those that include the person only until their temporary value expires

	// addresses has the spellings of Address, and the keys of Others that are no mailboxes of their own.
	addresses []string

	// private has the addresses in foreign domains to which Forwards lead.
	private []string
}

// Find returns the person with an address.
func (d Directory) Find(address string) Person {
	return d.findWithout(address, nil)
}

// findWithout is Find, except that the keys in handedOver belong to somebody else, together with what leads to them.
func (d Directory) findWithout(address string, handedOver []string) Person {
	spellings := domains.KeySpellings(address)
	p := Person{Address: spellings[0], addresses: slices.Clone(spellings)}
	for _, spelling := range spellings {
		p.Forwards = append(p.Forwards, d.entriesOf(d.ListTables, spelling)...)
	}
	for _, forward := range p.Forwards {
		for _, recipient := range recipientsOf(forward.Permanent) {
			if d.Classify(domainOf(recipient)) == domains.Foreign {
				p.private = append(p.private, recipient)
			}
		}
	}

	// Each further address can make more aliases the person's own, so the list grows while it is searched.
	var naming []Entry
	for searched := 0; searched < len(p.addresses); searched++ {
		naming = append(naming, d.aliasesNaming(p.addresses[searched])...)
		for _, alias := range naming {
			isNew := !slices.Contains(p.addresses, alias.Key) && !slices.Contains(handedOver, alias.Key)
			if isNew && isUserAddress(alias.Key) && p.isAloneIn(alias.Permanent) && !d.hasMailbox(alias.Key) {
				p.addresses = append(p.addresses, alias.Key)
			}
		}
	}

	slices.SortFunc(naming, compareEntries)
	for _, alias := range slices.CompactFunc(naming, func(a, b Entry) bool { return compareEntries(a, b) == 0 }) {
		switch {
		case slices.Contains(spellings, alias.Key):
		case p.isAloneIn(alias.Permanent):
			p.Others = append(p.Others, alias)
		case slices.ContainsFunc(recipientsOf(alias.Permanent), p.has):
			p.Lists = append(p.Lists, alias)
		default:
			p.StandsIn = append(p.StandsIn, alias)
		}
	}
	return p
}

// has reports whether a recipient is one of the person's addresses, with or without an extension.
func (p Person) has(recipient string) bool {
	return slices.Contains(p.addresses, recipient) || slices.Contains(p.addresses, withoutExtension(recipient))
}

// isAloneIn reports whether a list of recipients has the person and nobody else.
func (p Person) isAloneIn(list dict.Layer) bool {
	recipients := recipientsOf(list)
	isSomebodyElse := func(recipient string) bool { return !p.has(recipient) && !slices.Contains(p.private, recipient) }
	return slices.ContainsFunc(recipients, p.has) && !slices.ContainsFunc(recipients, isSomebodyElse)
}

// aliasesNaming returns the aliases that have an address as a permanent or a temporary recipient.
func (d Directory) aliasesNaming(address string) []Entry {
	isAddress := func(recipient string) bool { return recipient == address || withoutExtension(recipient) == address }
	user, _, _ := strings.Cut(address, "@")
	var aliases []Entry
	for _, table := range d.ListTables {
		for key, item := range d.Containing(table, user) {
			if slices.ContainsFunc(slices.Concat(recipientsOf(item.Permanent), recipientsOf(item.Temporary)), isAddress) {
				aliases = append(aliases, Entry{Table: table, Key: string(key), Item: item})
			}
		}
	}
	return aliases
}

// entriesOf returns the entries that some tables have for a key.
func (d Directory) entriesOf(tables []string, key string) []Entry {
	var entries []Entry
	for _, table := range tables {
		if item := d.Item(table, []byte(key)); item.Current().Value != nil {
			entries = append(entries, Entry{Table: table, Key: key, Item: item})
		}
	}
	return entries
}

// hasMailbox reports whether an address would remain a valid recipient without its alias.
func (d Directory) hasMailbox(address string) bool {
	onlyRecipients := slices.DeleteFunc(d.RecipientTables(), func(table string) bool { return slices.Contains(d.ListTables, table) })
	return len(d.entriesOf(onlyRecipients, address)) > 0
}

func compareEntries(a, b Entry) int {
	return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.Table, b.Table))
}

// recipientsOf returns the folded addresses in a value.
func recipientsOf(list dict.Layer) []string {
	return dict.BareRecipients(string(list.Value))
}

// isUserAddress reports whether a key has the form user@domain.
func isUserAddress(key string) bool {
	return strings.Index(key, "@") > 0
}

func domainOf(address string) string {
	return address[strings.LastIndexByte(address, '@')+1:]
}

func withoutExtension(address string) string {
	user, _, hasExtension := strings.Cut(address, "+")
	if !hasExtension {
		return address
	}
	return user + "@" + domainOf(address)
}

// Package people views a site by person: which entries lead to somebody, what changes when they arrive, change their name
// or depart, and who gains or loses mail by any change.
//
// Postfix has no table of people, and one mailbox has many spellings: carol, carol+news@example.com, carol@old.example.com. So a text
// search only proposes entries (references.go), and the tracer decides whose they are (owner.go).
//
// These terms recur in its files:
//
//   - The stem of an address is its local part without an extension: "carol" for each of the spellings above.
//   - The hop of an address is its first step (route.Hop): whether it has a mailbox, and which alias Postfix applies to it.
//   - A Draft has the items that a change writes. Its Version Current is in effect right after the change, and Permanent once temporary
//     values, such as holiday forwards, have expired; see dict.Item.
//   - An effect says who gains and who loses the mail for one address. It is a surprise if the Intent of the change does not cover it.
//
// This package validates requests and computes edits, for the console and the API alike. It neither authorizes nor commits them.
package people

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/helpdesk/domains"
	"postraft/ops/postfix/catalog"
	"postraft/ops/route"
)

// A Directory is the tables of a site, as far as one caller may see them. It serves one request, and is not safe for concurrent use.
type Directory struct {
	domains.Site

	// ListTables are the hash tables whose values are lists of recipients.
	ListTables []string

	// Uses has what the relays use each hash table for.
	Uses map[string][]catalog.Use

	// HasHiddenTables is true if the relays use a hash table that the caller may not read.
	HasHiddenTables bool

	// Size returns the number of entries in a table.
	Size func(table string) int

	// Containing yields the items of a table whose key, values or notes contain a text, ignoring case. WithPrefix yields those whose key
	// starts with it. A key is valid until the next one is yielded.
	Containing func(table, text string) iter.Seq2[[]byte, dict.Item]
	WithPrefix func(table, text string) iter.Seq2[[]byte, dict.Item]

	// PastDeparture returns the departure that has written the latest forward of an alias. It returns nil if another change has, or if
	// the history does not tell.
	PastDeparture func(alias api.Place) *PastDeparture

	// EarlierItems returns what an entry has been before each of its latest changes, newest first. The zero Item stands for no entry.
	// The history has a limited size, so a missing item proves nothing.
	EarlierItems func(at api.Place) []dict.Item

	// Tracer returns a tracer for a version of the tables. It is nil if no relay has Postfix.
	Tracer func(Version) route.Tracer

	// Batch calls work until all lookups of the tracers have had real answers. Only the last call counts, and calls must not be nested.
	Batch func(work func())

	// Delimiters is the value of recipient_delimiter.
	Delimiters string

	// LocalDomain is a domain in mydestination, which completes the key of a local alias. It may be empty.
	LocalDomain string

	// OutsideAliases returns the known keys in the tables of aliases that cannot be searched: files, SQL, LDAP and rules. It is nil
	// if there are no such tables, or if the caller may not list them.
	OutsideAliases func() Listing

	// HasClosedAliases is true if there are such tables, but the caller may not list them.
	HasClosedAliases bool

	// TriesOnlyListedAliases limits the lookups in those tables to the known keys. Otherwise the members of all aliases are tried too,
	// which finds aliases in a database, but can take thousands of lookups.
	TriesOnlyListedAliases bool

	// OutsideMailboxes does the same for the tables of mailboxes. It is nil if no relay has Postfix, and cheap after the first call.
	OutsideMailboxes func() Listing

	// Senders is an input of Outlook.
	Senders TracedSenders

	// DoneCh is closed when nobody waits for the results any more. Long searches then stop early; see WasInterrupted.
	DoneCh <-chan struct{}

	// Memory, unless nil, also stops a search early, once the heap has outgrown its budget.
	Memory *budget.Reservation

	wasInterrupted bool

	// These cache the results of mentioning, naming, outsideAliases, outsideMailboxes, aliasDomainForms and bccTables.
	mentions     map[string][]*Entry
	namers       map[string][]*Entry
	outside      *outsideIndex
	mailboxes    *Listing
	aliasDomains map[string][]string
	bcc          *[]string
}

// WasInterrupted reports whether a search has stopped early because of DoneCh or Memory. The results are then incomplete,
// and must not be used.
func (d *Directory) WasInterrupted() bool {
	return d.wasInterrupted
}

// mustStop is called by each loop that can be as long as a table. If the result is true, the loop must end.
func (d *Directory) mustStop() bool {
	select {
	case <-d.DoneCh:
		d.wasInterrupted = true
	default:
	}
	const bytesPerStep = 512 // what such a loop keeps of an ordinary entry
	if d.Memory.Check(bytesPerStep) != nil {
		d.wasInterrupted = true
	}
	return d.wasInterrupted
}

// A Listing has the keys of some tables.
type Listing struct {
	Keys      []string
	IsPartial bool // a table cannot be listed, such as a database or a private file
}

// A Version returns the value that Postfix is to find for a folded key of a hash table, or nil.
type Version func(table, key string, stored dict.Item) []byte

// A Draft has the items that a change gives to some keys. The nil Draft stands for the tables as they are.
type Draft map[api.Place]dict.Item

// Current is the Version right after the change.
func (d Draft) Current(table, key string, stored dict.Item) []byte {
	return d.item(table, key, stored).Current().Value
}

// Permanent is the Version once all temporary values have expired.
func (d Draft) Permanent(table, key string, stored dict.Item) []byte {
	return d.item(table, key, stored).Permanent.Value
}

func (d Draft) item(table, key string, stored dict.Item) dict.Item {
	if item, isDrafted := d[api.Place{Table: table, Key: key}]; isDrafted {
		return item
	}
	return stored
}

// An Entry is an item with its place.
type Entry struct {
	api.Place
	dict.Item
}

// hop returns the next step for an address. The tracer knows the tables of one relay. A table of aliases that this relay does not use is
// consulted afterwards, by exact key.
func (d *Directory) hop(version Version, address string) route.Hop {
	hop := route.Hop{Address: d.withoutExtension(address), Mailbox: route.MailboxAbsent}
	if d.Tracer != nil {
		hop = d.Tracer(version).Hop(address)
	} else if len(d.entriesOf(d.mailboxTables(), hop.Address)) > 0 {
		hop.Mailbox = route.MailboxListed
	}
	if hop.Key != "" || hop.Mailbox == route.MailboxUnknown {
		return hop
	}
	for _, table := range d.ListTables {
		if value := version(table, hop.Address, d.Item(table, []byte(hop.Address))); value != nil {
			hop.Key = hop.Address
			hop.Next = dict.BareRecipients(string(value))
			break
		}
	}
	return hop
}

// permanentHop is hop for the stored tables without their temporary values. A holiday does not change whose address something is.
func (d *Directory) permanentHop(address string) route.Hop {
	return d.hop(permanentVersion, address)
}

// tablesUsedAs returns the sorted hash tables of some parameters.
func (d *Directory) tablesUsedAs(parameters ...string) []string {
	return d.tablesWhere(func(use catalog.Use) bool { return slices.Contains(parameters, use.Parameter) && !use.InPipeline })
}

// tablesWhere returns the sorted hash tables that have a matching use.
func (d *Directory) tablesWhere(matches func(catalog.Use) bool) []string {
	var names []string
	for table, uses := range d.Uses {
		if slices.ContainsFunc(uses, matches) {
			names = append(names, table)
		}
	}
	return distinct(names)
}

// bccTables returns the tables that send somebody a blind copy.
func (d *Directory) bccTables() []string {
	if d.bcc == nil {
		d.bcc = new(d.tablesUsedAs("recipient_bcc_maps", "sender_bcc_maps"))
	}
	return *d.bcc
}

// ForwardingTables returns the tables whose values get mail.
func (d *Directory) ForwardingTables() []string {
	return distinct(d.ListTables, d.bccTables(), d.tablesUsedAs("canonical_maps", "recipient_canonical_maps"))
}

// mailboxTables returns the tables of recipients that do not double as tables of aliases.
func (d *Directory) mailboxTables() []string {
	return slices.DeleteFunc(d.RecipientTables(), func(table string) bool { return slices.Contains(d.ListTables, table) })
}

func (d *Directory) entriesOf(tables []string, key string) []Entry {
	var entries []Entry
	for _, table := range tables {
		if item := d.Item(table, []byte(key)); item.Current().Value != nil {
			entries = append(entries, Entry{Table: table, Key: key, Item: item})
		}
	}
	return entries
}

// entriesFor is entriesOf for an address. It includes the entries for the bare local part, where Postfix would look that up.
func (d *Directory) entriesFor(tables []string, address string) []Entry {
	entries := d.entriesOf(tables, address)
	for _, bare := range d.entriesOf(tables, mailaddr.LocalPart(address)) {
		if d.addressOf(bare.Place) == address || d.permanentHop(address).IsLocal {
			entries = append(entries, bare)
		}
	}
	return entries
}

// addressOf returns the address that a key stands for.
func (d *Directory) addressOf(at api.Place) string {
	switch {
	case strings.Contains(at.Key, "@"):
		return at.Key
	case d.LocalDomain != "" && slices.Contains(d.tablesUsedAs("alias_maps", "local_recipient_maps"), at.Table):
		return at.Key + "@" + d.LocalDomain
	default:
		return d.permanentHop(at.Key).Address
	}
}

// isHosted reports whether a text is a domain for which the relays take mail.
func (d *Directory) isHosted(text string) bool {
	if !mailaddr.IsDomain(text) {
		return false
	}
	class := d.Classify(text)
	return class != domains.Foreign && class != domains.Unknown
}

// isGranted reports whether the caller may act for an address.
func (d *Directory) isGranted(address string) bool {
	return len(d.Granted) == 0 || slices.Contains(d.Granted, mailaddr.Domain(address))
}

func comparePlaces(a, b api.Place) int {
	return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.Table, b.Table))
}

// distinct returns the sorted texts of some lists, each of them once.
func distinct(lists ...[]string) []string {
	all := slices.Concat(lists...)
	slices.Sort(all)
	return slices.Compact(all)
}

// setOf returns some texts as a set. One person can own all addresses of a table, so searching a list of them would take quadratic time.
func setOf(texts []string) map[string]bool {
	set := make(map[string]bool, len(texts))
	for _, text := range texts {
		set[text] = true
	}
	return set
}

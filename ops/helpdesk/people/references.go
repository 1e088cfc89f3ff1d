package people

import (
	"bytes"
	"iter"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/route"
)

// The tracer follows mail forwards. This file goes backwards: it proposes what may lead to an address. There are three ways there:
//
//   - An entry of a hash table names the address. All spellings share the stem, so a text search finds the entry.
//   - An entry such as "@old.example @example.com" leads there without naming anybody.
//   - An entry of a file, SQL, LDAP or pattern table names it. Those can only be looked up, so all known addresses are tried.

const (
	// maxOutsideLookups limits the addresses that are tried in tables that cannot be searched.
	maxOutsideLookups = 3000

	// maxSweptEntries is the size up to which the members of a table are among those addresses.
	maxSweptEntries = 20_000

	// maxTriedDomains limits the hosted domains that are tested for being an alias domain in such a table.
	maxTriedDomains = 50
)

// mentioning returns the entries of the forwarding tables whose key or recipients have a stem.
func (d *Directory) mentioning(stem string) []*Entry {
	d.searchMentions([]string{stem})
	return d.mentions[stem]
}

// naming is mentioning without the entries that have the stem only in their key. A site may have info@ in each of its domains, and the
// lists that name one of those addresses must be found without reading all the others.
func (d *Directory) naming(stem string) []*Entry {
	d.searchMentions([]string{stem})
	return d.namers[stem]
}

// searchMentions fills the caches of mentioning and naming for some stems, in one pass over the tables.
func (d *Directory) searchMentions(stems []string) {
	if d.mentions == nil {
		d.mentions = map[string][]*Entry{}
		d.namers = map[string][]*Entry{}
	}
	isSought := map[string]bool{}
	for _, stem := range stems {
		if _, isCached := d.mentions[stem]; !isCached && stem != "" {
			isSought[stem] = true
			d.mentions[stem] = nil
		}
	}
	if len(isSought) == 0 {
		return
	}
	sought := slices.Sorted(maps.Keys(isSought))
	for _, table := range d.ForwardingTables() {
		for key, item := range d.containingAny(table, sought) {
			if d.mustStop() {
				return
			}
			entry := &Entry{Table: table, Key: string(key), Item: item}
			d.indexMention(entry, isSought)
		}
	}
}

// indexMention adds an entry to the caches, under each sought stem that it has.
func (d *Directory) indexMention(entry *Entry, isSought map[string]bool) {
	named := slices.DeleteFunc(d.stemsOf(allRecipientsOf(entry.Item)), func(stem string) bool { return !isSought[stem] })
	keyStem := d.stemOf(entry.Key)
	if len(named) == 0 && !isSought[keyStem] {
		return
	}
	if d.isHosted(entry.Key) {
		return // An entry for a bare domain only declares that domain, whatever its value.
	}
	for _, stem := range named {
		d.mentions[stem] = append(d.mentions[stem], entry)
		d.namers[stem] = append(d.namers[stem], entry)
	}
	if isSought[keyStem] && !slices.Contains(named, keyStem) {
		d.mentions[keyStem] = append(d.mentions[keyStem], entry)
	}
}

// containingAny yields at least those items of a table that contain one of some texts, each once. For many texts it yields all items,
// which is cheaper than a search for each.
func (d *Directory) containingAny(table string, texts []string) iter.Seq2[[]byte, dict.Item] {
	const maxTextSearches = 30
	if len(texts) > maxTextSearches {
		return d.WithPrefix(table, "")
	}
	return func(yield func([]byte, dict.Item) bool) {
		isYielded := map[string]bool{}
		for _, text := range texts {
			for key, item := range d.Containing(table, text) {
				if isYielded[string(key)] {
					continue
				}
				isYielded[string(key)] = true
				if !yield(key, item) {
					return
				}
			}
		}
	}
}

// mentioningAny is mentioning for several stems. The entries are sorted by place, and each occurs once.
func (d *Directory) mentioningAny(stems []string) []*Entry {
	d.searchMentions(stems)
	var entries []*Entry
	for _, stem := range stems {
		entries = append(entries, d.mentions[stem]...)
	}
	slices.SortFunc(entries, func(a, b *Entry) int { return comparePlaces(a.Place, b.Place) })
	return slices.CompactFunc(entries, func(a, b *Entry) bool { return a.Place == b.Place })
}

// aliasDomainForms returns an address as it is spelled in the domains that are mapped to its own as a whole.
func (d *Directory) aliasDomainForms(address string) []string {
	if d.aliasDomains == nil {
		d.aliasDomains = d.findAliasDomains()
	}
	var forms []string
	for _, atDomain := range d.aliasDomains[mailaddr.Domain(address)] {
		forms = append(forms, mailaddr.LocalPart(address)+atDomain)
	}
	if d.outside != nil {
		for _, domain := range d.outside.aliasDomains[mailaddr.Domain(address)] {
			forms = append(forms, mailaddr.LocalPart(address)+"@"+domain)
		}
	}
	return forms
}

// allAliasDomainForms is aliasDomainForms, but also follows a domain that is mapped to an alias domain.
func (d *Directory) allAliasDomainForms(address string) []string {
	forms := []string{address}
	for i := 0; i < len(forms); i++ {
		for _, form := range d.aliasDomainForms(forms[i]) {
			if !slices.Contains(forms, form) {
				forms = append(forms, form)
			}
		}
	}
	return forms[1:]
}

// findAliasDomains indexes the entries such as "@old.example @example.com". It returns their keys by target domain, and never nil.
func (d *Directory) findAliasDomains() map[string][]string {
	keysByTarget := map[string][]string{}
	for _, table := range d.ForwardingTables() {
		for key, item := range d.WithPrefix(table, "@") {
			value := strings.ToLower(string(item.Current().Value))
			if target, isDomain := strings.CutPrefix(value, "@"); isDomain {
				keysByTarget[target] = append(keysByTarget[target], string(key))
			}
		}
	}
	return keysByTarget
}

// An outsideIndex has the known aliases in tables that cannot be searched.
type outsideIndex struct {
	byStem    map[string][]route.Hop // by the stem of each recipient
	isPartial bool                   // some addresses were not tried, or got no answer

	aliasDomains map[string][]string // the domains that are mapped to another as a whole, by that other domain
}

// HasUnsearchableLists reports whether Postfix has a table of aliases whose keys the caller cannot list, such as a database.
func (d *Directory) HasUnsearchableLists() bool {
	return d.OutsideAliases != nil && d.OutsideAliases().IsPartial || d.HasClosedAliases
}

// outsideAliases returns the index. The first call builds it, and must not be made inside Batch.
func (d *Directory) outsideAliases() *outsideIndex {
	if d.outside != nil {
		return d.outside
	}
	d.outside = &outsideIndex{}
	if d.OutsideAliases == nil {
		return d.outside
	}

	listed := d.OutsideAliases()
	addresses := slices.Clone(listed.Keys)
	skipsTable := listed.IsPartial
	for _, table := range d.ForwardingTables() {
		if d.TriesOnlyListedAliases || d.Size(table) > maxSweptEntries {
			skipsTable = true
			continue
		}
		for _, item := range d.WithPrefix(table, "") {
			addresses = append(addresses, allRecipientsOf(item)...)
		}
	}
	hosted := d.hostedDomains()
	hosted = hosted[:min(len(hosted), maxTriedDomains)]
	d.Batch(func() {
		d.outside = d.lookUpOutside(slices.Clone(addresses))
		d.outside.aliasDomains = d.outsideAliasDomains(hosted)
	})
	d.outside.isPartial = d.outside.isPartial || skipsTable
	return d.outside
}

// hostedDomains returns the sorted domains that main.cf or a table of domains lists.
func (d *Directory) hostedDomains() []string {
	var listed []string
	for _, table := range d.DomainTables() {
		for key := range d.Entries(table) {
			if !bytes.ContainsRune(key, '@') && bytes.ContainsRune(key, '.') {
				listed = append(listed, string(key))
			}
		}
	}
	return distinct(d.Configured, listed)
}

// outsideAliasDomains returns those of some domains that an outside table maps to another as a whole, by that other domain.
func (d *Directory) outsideAliasDomains(candidates []string) map[string][]string {
	byTarget := map[string][]string{}
	for _, domain := range candidates {
		hop := d.permanentHop(anyUser + "@" + domain)
		if d.isOutside(hop) && len(hop.Next) == 1 && mailaddr.LocalPart(hop.Next[0]) == anyUser && mailaddr.Domain(hop.Next[0]) != domain {
			target := mailaddr.Domain(hop.Next[0])
			byTarget[target] = append(byTarget[target], domain)
		}
	}
	return byTarget
}

// lookUpOutside tries some addresses, and those to which they lead.
func (d *Directory) lookUpOutside(pending []string) *outsideIndex {
	index := &outsideIndex{byStem: map[string][]route.Hop{}}
	tried := map[string]bool{}
	for len(pending) > 0 && len(tried) < maxOutsideLookups {
		address := pending[0]
		pending = pending[1:]
		if tried[address] || isDomainWide(address) {
			continue
		}
		tried[address] = true

		hop := d.permanentHop(address)
		if hop.Mailbox == route.MailboxUnknown {
			index.isPartial = true
		}
		if d.isOutside(hop) {
			hop.Next = append(hop.Next, d.includedMembers(hop)...)
			for _, next := range hop.Next {
				stem := d.stemOf(next)
				index.byStem[stem] = append(index.byStem[stem], hop)
			}
		}
		pending = append(pending, hop.Next...)
	}
	index.isPartial = index.isPartial || len(pending) > 0
	return index
}

// includedMembers returns the final recipients of a local alias that names a file, as "staff: :include:/etc/staff" does. A hop has only
// the path, whereas a trace reads the file.
func (d *Directory) includedMembers(hop route.Hop) []string {
	isPath := func(recipient string) bool { return strings.Contains(recipient, "/") }
	if !hop.IsLocal || !slices.ContainsFunc(hop.Next, isPath) {
		return nil
	}
	return reached(d.Tracer(permanentVersion).Destinations(hop.Address))
}

// isOutside reports whether the entry of a hop is in a table that cannot be searched.
func (d *Directory) isOutside(hop route.Hop) bool {
	if hop.Key == "" {
		return false
	}
	bccTables := d.bccTables()
	return !slices.ContainsFunc(d.entriesOf(d.ForwardingTables(), hop.Key), func(entry Entry) bool {
		return entry.Permanent.Value != nil && !slices.Contains(bccTables, entry.Table)
	})
}

package people

import (
	"slices"

	"postraft/ops/api"
)

// This file finds the aliases that lead to a recipient, so that the recipient can be replaced in all of them. A text search would find
// erin@example.com in a list, but not her other spellings (erin, erin+press@example.com, erin@old.example), nor a nickname such as
// jobs@ that leads only to her. Directory.Find follows all of those.

// Mentions has the aliases that lead to a recipient.
type Mentions struct {
	Entries []Mention // sorted by place

	// Unchangeable has the addresses that lead or may lead to the recipient, but through a table that cannot be searched or read.
	Unchangeable []string

	Remarks []string // see Person.Remarks
}

// A Mention is an alias in a hash table, with the folded texts by which it names a recipient.
type Mention struct {
	api.Place

	// Spellings are the forms of the recipient's own address, including the ordinary one.
	Spellings []string

	// Nicknames are other aliases that lead only to the recipient, such as jobs@.
	Nicknames []string
}

// FindMentions returns the aliases that lead to a folded recipient, which may lack its domain.
func (d *Directory) FindMentions(recipient string) Mentions {
	id := d.identify(d.addressOf(api.Place{Key: recipient}))
	ownAddresses := id.roots
	person := d.searchInRounds(id, func(matches []*Entry) []*Entry { return d.withoutUnusedNicknames(matches, ownAddresses) })
	ownStems := d.stemsOf(ownAddresses)
	isAliasStem := map[string]bool{}
	for _, alias := range person.Aliases {
		isAliasStem[d.stemOf(alias.Key)] = true
	}
	isNickname := func(member string) bool {
		stem := d.stemOf(member)
		return isAliasStem[stem] && !slices.Contains(ownStems, stem)
	}

	mentions := Mentions{Remarks: person.Remarks}
	for _, entry := range person.candidates {
		if d.mustStop() {
			break
		}
		if !slices.Contains(d.ListTables, entry.Table) {
			continue
		}
		mention := Mention{Place: entry.Place}
		for _, member := range distinct(allRecipientsOf(entry.Item)) {
			if !person.has(member) {
				continue
			}
			if isNickname(member) {
				mention.Nicknames = append(mention.Nicknames, member)
			} else {
				mention.Spellings = append(mention.Spellings, member)
			}
		}
		if len(mention.Spellings)+len(mention.Nicknames) > 0 {
			mentions.Entries = append(mentions.Entries, mention)
		}
	}

	unchangeable := without(person.Outside, distinct(ownAddresses))
	for _, entry := range person.Undecided {
		if slices.ContainsFunc(allRecipientsOf(entry.Item), person.mayHave) {
			unchangeable = append(unchangeable, entry.Key)
		}
	}
	mentions.Unchangeable = distinct(unchangeable)
	return mentions
}

// withoutUnusedNicknames omits each entry such as "jobs@example.com erin@example.com", unless another alias has "jobs" among its
// recipients. Only then does it matter for a replacement whether jobs@ is Erin's nickname or a colleague's mailbox. Finding that out takes
// several lookups, possibly in a database, and a whole table may consist of such entries.
func (d *Directory) withoutUnusedNicknames(entries []*Entry, ownAddresses []string) []*Entry {
	isOther := func(recipient string) bool { return !slices.Contains(ownAddresses, recipient) }
	mayBeNickname := make([]bool, len(entries))
	var stems []string
	for i, entry := range entries {
		if !slices.ContainsFunc(allRecipientsOf(entry.Item), isOther) {
			mayBeNickname[i] = true
			stems = append(stems, d.stemOf(entry.Key))
		}
	}
	d.searchMentions(stems)

	isUsed := func(stem string) bool { return len(d.naming(stem)) > 0 || len(d.outsideAliases().byStem[stem]) > 0 }
	var kept []*Entry
	for i, entry := range entries {
		if !mayBeNickname[i] || isUsed(d.stemOf(entry.Key)) {
			kept = append(kept, entry)
		}
	}
	return kept
}

package people

// The history stores which entries a change has written, but not why. To report "Carol has left" instead of five unrelated entries,
// pastarrival.go, pastdeparture.go and pastrename.go infer the reason from those entries. This file has their input and shared tests.
//
// Each finds the address that the change is about, and then checks that this address explains every entry. For example, a script's batch
// that deletes Carol's mailbox and also a domain is no departure.

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/postfix/catalog"
)

// A PastChange is one atomic change from the history, without the entries that the caller may not see. Its methods read nothing else, so
// their results cannot reveal a hidden entry.
type PastChange struct {
	Entries []ChangedEntry

	// MayBeIncomplete is true if the caller is limited to some tables or domains, whether or not this change has a hidden part.
	MayBeIncomplete bool
}

// A ChangedEntry is one entry before and after a change. The zero Item stands for no entry.
type ChangedEntry struct {
	Key    string
	Before dict.Item
	After  dict.Item

	MainUse catalog.Entry // what Postfix mainly uses the entry's table for, such as aliases or mailboxes
	Uses    []catalog.Use // all places where Postfix uses that table
}

func (e ChangedEntry) isAlias() bool {
	return e.MainUse.HoldsRecipientLists()
}

func (e ChangedEntry) addsMailbox() bool {
	return e.MainUse.Role == catalog.Recipients && e.Before.Current().Value == nil && e.After.Current().Value != nil
}

func (e ChangedEntry) deletesMailbox() bool {
	return e.MainUse.Role == catalog.Recipients && e.Before.Current().Value != nil && e.After.Current().Value == nil
}

// removedRecipients returns the addresses that the change removes from the value of the entry.
func (e ChangedEntry) removedRecipients() []string {
	return without(allRecipientsOf(e.Before), distinct(allRecipientsOf(e.After)))
}

func (c PastChange) hasEntry(key string, test func(ChangedEntry) bool) bool {
	return slices.ContainsFunc(c.Entries, func(entry ChangedEntry) bool { return entry.Key == key && test(entry) })
}

// concernsOnly reports whether the owners of some addresses explain every entry. Carol explains an entry for carol@, and a list that
// loses carol@ and nobody else.
func (c PastChange) concernsOnly(addresses []string) bool {
	users := map[string]bool{}
	for _, address := range addresses {
		users[baseUser(address)] = true
	}
	for _, entry := range c.Entries {
		isExplained := users[baseUser(entry.Key)] || entry.removesOnly(users)
		if !isExplained {
			return false
		}
	}
	return true
}

// removesOnly reports whether the entry loses at least one recipient, and the baseUser of each is in users.
func (e ChangedEntry) removesOnly(users map[string]bool) bool {
	removed := e.removedRecipients()
	for _, recipient := range removed {
		if !users[baseUser(recipient)] {
			return false
		}
	}
	return len(removed) > 0
}

// baseUser returns what the spellings of an address have in common: "carol" for carol+news@example.com and for carol@old.example. It
// cuts at both usual delimiters, because the history does not say which one was configured at the time.
func baseUser(address string) string {
	user := mailaddr.LocalPart(address)
	delimiter := strings.IndexAny(user, "+-")
	if delimiter > 0 {
		return user[:delimiter]
	}
	return user
}

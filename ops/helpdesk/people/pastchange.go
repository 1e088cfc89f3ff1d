package people

// The history stores the entries that a change has written, and not the form that it came from. A departure and a change of name leave
// patterns that nothing else does, so pastdeparture.go and pastrename.go can recognize them afterwards. This file has their input.
//
// Both work in two steps. They find the one address that the change is about, and then check that this address explains every entry of the
// change. A change with an unrelated entry, such as a script's batch that also deletes a domain, is neither.

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/postfix/catalog"
)

// A PastChange is one atomic change from the history, as far as one caller may see it. What its methods conclude comes from these
// entries alone, so it reveals nothing about the hidden ones.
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

	Table catalog.Entry // the main use of its table
	Uses  []catalog.Use // all uses of its table
}

func (e ChangedEntry) isAlias() bool {
	return e.Table.HoldsRecipientLists()
}

func (e ChangedEntry) addsMailbox() bool {
	return e.Table.Role == catalog.Recipients && e.Before.Current().Value == nil && e.After.Current().Value != nil
}

func (e ChangedEntry) deletesMailbox() bool {
	return e.Table.Role == catalog.Recipients && e.Before.Current().Value != nil && e.After.Current().Value == nil
}

// removedRecipients returns the addresses that the entry has named before the change, and no longer does.
func (e ChangedEntry) removedRecipients() []string {
	return without(allRecipientsOf(e.Before), distinct(allRecipientsOf(e.After)))
}

// has reports whether an entry with the given key passes a test.
func (c PastChange) has(key string, test func(ChangedEntry) bool) bool {
	return slices.ContainsFunc(c.Entries, func(entry ChangedEntry) bool { return entry.Key == key && test(entry) })
}

// isOnlyAbout reports whether each entry either belongs to one of some addresses, or has lost only those as recipients.
func (c PastChange) isOnlyAbout(addresses []string) bool {
	isUser := map[string]bool{}
	for _, address := range addresses {
		isUser[baseUser(address)] = true
	}
	isSomebodyElse := func(address string) bool { return !isUser[baseUser(address)] }
	for _, entry := range c.Entries {
		if !isSomebodyElse(entry.Key) {
			continue
		}
		removed := entry.removedRecipients()
		if len(removed) == 0 || slices.ContainsFunc(removed, isSomebodyElse) {
			return false
		}
	}
	return true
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

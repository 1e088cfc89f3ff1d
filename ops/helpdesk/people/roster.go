package people

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
)

// Postfix has no table of people, so this file derives one. An address is a person's if it has a mailbox, if it is an alias that keeps a
// copy for itself, or if it is an alias whose only recipient is outside the site, as "ann@example.com ann@provider.example" is. An alias
// for a hosted address is a nickname, and one with several recipients is a list. A list stays one when only an external member is left.

// Roster returns up to limit people whose address follows the given one, which may be empty. They are sorted, each with the entry that
// makes them a person.
func (d *Directory) Roster(after string, limit int) []Entry {
	isHosted := map[string]bool{}
	if len(d.ListTables) > 0 {
		for _, domain := range d.List() {
			isHosted[domain.Name] = true
		}
	}
	isPersonalAlias := func(address string, item dict.Item) bool {
		recipients := recipientsOf(item.Permanent)
		if slices.Contains(recipients, address) {
			return true
		}
		if len(recipients) != 1 || isRoleAddress(address) {
			return false
		}
		// An alias such as "ann@example.com ann" delivers to the account of the same name.
		domain := mailaddr.Domain(recipients[0])
		isSameUser := mailaddr.LocalPart(recipients[0]) == mailaddr.LocalPart(address)
		if domain != "" && !isHosted[domain] {
			return !hasGroupName(address) && !d.hasShrunkToOne(address)
		}
		return isSameUser && (domain == "" || domain == d.LocalDomain)
	}

	var found []Entry
	for _, table := range slices.Concat(d.mailboxTables(), d.ListTables) {
		isListTable := slices.Contains(d.ListTables, table)
		taken := 0
		for key, item := range d.WithPrefix(table, "") {
			if taken == limit {
				break
			}
			if string(key) <= after || !isUserAddress(string(key)) || isListTable && !isPersonalAlias(string(key), item) {
				continue
			}
			found = append(found, Entry{Table: table, Key: string(key), Item: item})
			taken++
		}
	}
	// The sort is stable, so a mailbox takes precedence over an alias.
	slices.SortStableFunc(found, func(a, b Entry) int { return strings.Compare(a.Key, b.Key) })
	found = slices.CompactFunc(found, func(a, b Entry) bool { return a.Key == b.Key })
	return found[:min(len(found), limit)]
}

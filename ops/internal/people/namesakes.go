package people

import (
	"slices"
	"strings"

	"postraft/ops/api"
	"postraft/ops/internal/domains"
	"postraft/ops/route"
)

// A namesake is a colleague whose address looks like somebody else's with an extension. With "recipient_delimiter = -", carol-ann@ is
// a namesake of carol@. Postfix applies Carol's entry to Carol-Ann in every table that has no entry for carol-ann@ itself, so a forward or
// a refusal for Carol would take Carol-Ann's mail too. This file finds namesakes, and keeps their mail where it is.

// namesakes returns the sorted namesakes of an address that have a mailbox in a raft table.
func (d *Directory) namesakes(address string) []string {
	if !isUserAddress(address) {
		return nil
	}
	var found []string
	// Nobody's name has a plus sign, so a mailbox such as carol+news@ is one of Carol's folders.
	for _, delimiter := range strings.ReplaceAll(d.Delimiters, "+", "") {
		for _, table := range d.mailboxTables() {
			for key := range d.WithPrefix(table, userOf(address)+string(delimiter)) {
				mailbox := d.addressOf(api.Place{Table: table, Key: string(key)})
				if mailbox != address && d.withoutExtension(mailbox) == address {
					found = append(found, mailbox)
				}
			}
		}
	}
	return distinct(found)
}

// spareNamesakes gives an alias of their own to those namesakes whose mail the draft would send elsewhere.
func (p *planner) spareNamesakes(namesakes []string) {
	for _, namesake := range namesakes {
		before := p.hop(Draft(nil).Current, namesake)
		after := p.hop(p.draft.Current, namesake)
		if !usesBorrowedAlias(namesake, after) || slices.Equal(before.Next, after.Next) {
			continue
		}
		recipients := namesake
		if isDomainWide(before.Key) {
			recipients = strings.Join(before.Next, ", ")
		}
		p.add(domains.AliasMaps, namesake, recipients)
	}
}

// usesBorrowedAlias reports whether the hop of an address follows the alias of its whole domain, or that of a shorter name.
func usesBorrowedAlias(address string, hop route.Hop) bool {
	return hop.Key != "" && userOf(hop.Key) != userOf(address)
}

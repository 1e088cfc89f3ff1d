package people

import (
	"regexp"
	"slices"

	"postraft/ops/api"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/route"
)

// Some changes are valid, and cause no problem that a check could find, but are usually a mistake. This file marks their effects, so that
// a front end can ask first.

// cautionFor returns the caution for an address whose mail some recipients lose, or "".
func (c *comparison) cautionFor(address string, losers []string) api.Caution {
	for _, table := range c.ListTables {
		for _, key := range []string{address, userOf(address)} {
			at := api.Place{Table: table, Key: key}
			if isUserAddress(address) && c.draft[at].Current().Value != nil && c.addressOf(at) == address {
				return c.cautionForAlias(at, address, losers)
			}
		}
	}
	return ""
}

// cautionForAlias is cautionFor for an address whose alias the draft writes.
func (c *comparison) cautionForAlias(at api.Place, address string, losers []string) api.Caution {
	var stored Draft
	before := c.hop(stored.Current, address)
	isInUse := c.isInUse(stored.Current, before)
	isNewEntry := c.Item(at.Table, []byte(at.Key)).Current().Value == nil
	switch {
	case isNewEntry && before.Mailbox == route.MailboxUnknown:
		return api.TakesOver // It may hide an entry that the caller cannot see.
	case isNewEntry && isInUse && len(losers) > 0:
		return api.TakesOver
	case before.Mailbox == route.MailboxListed && slices.Contains(losers, address):
		return api.TakesOver
	case before.Mailbox == route.MailboxAbsent && !isInUse && c.draft[at].IsTemporary():
		return api.TemporaryAddress
	default:
		return ""
	}
}

// isInUse reports whether an address is somebody's, itself or through an alias domain. A catch-all does not count.
func (d *Directory) isInUse(version Version, hop route.Hop) bool {
	exists := func(hop route.Hop) bool { return hop.Mailbox == route.MailboxListed || hop.HasOwnAlias() }
	return exists(hop) || hop.KeepsUser && len(hop.Next) == 1 && exists(d.hop(version, hop.Next[0]))
}

// refusingAction matches the actions of access(5) that keep mail from being delivered.
var refusingAction = regexp.MustCompile(`(?i)^(reject|discard|defer|hold|[45]\d\d\s+\S+)(\s|$)`)

// blocksHostedDomain reports whether the draft refuses all mail from or for one of the site's own domains. No trace could show all of
// that, because each service and each kind of client has its own restrictions.
func (c *comparison) blocksHostedDomain(at api.Place) bool {
	if !slices.ContainsFunc(c.Uses[at.Table], isAddressAccess) || !refusingAction.Match(c.draft[at].Current().Value) {
		return false
	}
	return !refusingAction.Match(c.Item(at.Table, []byte(at.Key)).Current().Value) && c.isHosted(at.Key)
}

func isAddressAccess(use catalog.Use) bool {
	keys := catalog.Of(use).Keys
	return keys == catalog.SenderKeys || keys == catalog.RecipientKeys
}

package people

import (
	"regexp"
	"slices"
	"strings"

	"postraft/ops/api"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/internal/service/domains"
	"postraft/ops/route"
)

// This file finds the surprises of access(5) entries for senders and for whole domains. They change who may write, and not who gets a
// message. For example, "partner.example REJECT" also stops boss@partner.example, whom a later table lets in with OK.

var (
	// refusingAction matches the actions that keep mail from being delivered.
	refusingAction = regexp.MustCompile(`(?i)^(reject|discard|defer|hold|[45]\d\d\s+\S+)(\s|$)`)

	// allowingAction matches those that let a sender in.
	allowingAction = regexp.MustCompile(`(?i)^(ok|permit)(\s|$)`)
)

// maxExaminedBlocks limits the new blocks for which allowed senders are searched.
const maxExaminedBlocks = 20

// blocksHostedDomain reports whether the change refuses all mail from or for one of the site's own domains. No trace could show all of
// that, because each service and each kind of client has its own restrictions.
func (c *comparison) blocksHostedDomain(at api.Place) bool {
	return slices.ContainsFunc(c.Uses[at.Table], isAddressAccess) && c.isNewBlock(at) && c.isHosted(at.Key)
}

func (c *comparison) isNewBlock(at api.Place) bool {
	return refusingAction.Match(c.plannedValue(at)) && !refusingAction.Match(c.storedValue(at))
}

func isAddressAccess(use catalog.Use) bool {
	return isSenderAccess(use) || isRecipientAccess(use)
}

func isSenderAccess(use catalog.Use) bool {
	return catalog.Of(use).Keys == catalog.SenderKeys
}

func isRecipientAccess(use catalog.Use) bool {
	return catalog.Of(use).Keys == catalog.RecipientKeys
}

// overriddenSenders returns the senders whom an unchanged entry lets in, and whose mail a new block stops nevertheless.
func (c *comparison) overriddenSenders() []string {
	senderTables := c.tablesWhere(isSenderAccess)
	blocks := slices.DeleteFunc(c.changedPlaces(), func(at api.Place) bool {
		return !slices.Contains(senderTables, at.Table) || !c.isNewBlock(at)
	})
	var allowed []string
	for _, block := range blocks[:min(len(blocks), maxExaminedBlocks)] {
		for _, table := range senderTables {
			for key, item := range c.Containing(table, block.Key) {
				_, isChanged := c.after[api.Place{Table: table, Key: string(key)}]
				if !isChanged && allowingAction.Match(item.Current().Value) && len(allowed) < maxExaminedRecipients {
					allowed = append(allowed, string(key))
				}
			}
		}
	}
	return slices.DeleteFunc(distinct(allowed), func(sender string) bool {
		return !c.acceptsSender(c.before.Current, sender) || c.acceptsSender(c.after.Current, sender)
	})
}

// acceptsSender reports whether mail from an address, or from any address of a domain, reaches one of the site's addresses.
func (c *comparison) acceptsSender(version Version, sender string) bool {
	if !strings.Contains(sender, "@") {
		sender = anyUser + "@" + sender
	}
	recipient := c.someRecipient()
	if recipient == "" {
		return false
	}
	var result route.Result
	c.Batch(func() { result = c.traceFrom(version, sender, recipient) })
	return result.Result == route.Accepted && len(result.Destinations) > 0
}

// someRecipient returns an ordinary address of the site, or "". Sites often exempt postmaster@ and abuse@ from their blocks.
func (d *Directory) someRecipient() string {
	for _, table := range slices.Concat(d.mailboxTables(), d.Tables[domains.AliasMaps]) {
		for key := range d.Entries(table) {
			if address := string(key); isUserAddress(address) && !isRequiredAddress(address) {
				return address
			}
		}
	}
	return ""
}

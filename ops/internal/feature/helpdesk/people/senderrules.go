package people

import (
	"regexp"
	"slices"
	"strings"

	"postraft/ops/api"
	"postraft/ops/internal/feature/helpdesk/domains"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/route"
)

// This file finds the unintended consequences of access(5) entries for senders and for whole domains. Such an entry changes who may write,
// and not who gets a message. For example, "partner.example REJECT" also stops boss@partner.example, whom a later table lets in with OK.

var (
	// refusingAction matches the actions that keep mail from being delivered.
	refusingAction = regexp.MustCompile(`(?i)^(reject|discard|defer|hold|[45]\d\d\s+\S+)(\s|$)`)

	// allowingAction matches those that let a sender in.
	allowingAction = regexp.MustCompile(`(?i)^(ok|permit)(\s|$)`)
)

const (
	// maxExaminedBlocks limits the new blocks for which allowed senders are searched.
	maxExaminedBlocks = 20

	// maxExaminedSenders limits the senders that are traced. A trace costs as much as one for a recipient.
	maxExaminedSenders = maxExaminedRecipients
)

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
	var allowed []string
	for _, block := range c.newBlocksIn(senderTables) {
		for _, table := range senderTables {
			allowed = append(allowed, c.allowedSenders(table, block.Key, maxExaminedSenders-len(allowed))...)
		}
	}

	var overridden []string
	for _, sender := range distinct(allowed) {
		if c.acceptsSender(c.before.Current, sender) && !c.acceptsSender(c.after.Current, sender) {
			overridden = append(overridden, sender)
		}
	}
	return overridden
}

// newBlocksIn returns the first entries of some tables that the change turns into refusals.
func (c *comparison) newBlocksIn(tables []string) []api.Place {
	var blocks []api.Place
	for _, at := range c.changedPlaces() {
		if slices.Contains(tables, at.Table) && c.isNewBlock(at) && len(blocks) < maxExaminedBlocks {
			blocks = append(blocks, at)
		}
	}
	return blocks
}

// allowedSenders returns up to limit keys of a table that contain a blocked key, and whose unchanged entries let their senders in.
func (c *comparison) allowedSenders(table, blockedKey string, limit int) []string {
	var allowed []string
	for key, item := range c.Containing(table, blockedKey) {
		if len(allowed) == limit {
			break
		}
		_, isChanged := c.after[api.Place{Table: table, Key: string(key)}]
		if !isChanged && allowingAction.Match(item.Current().Value) {
			allowed = append(allowed, string(key))
		}
	}
	return allowed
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
	// Batch repeats the trace until its lookups in the tables that only Postfix can read have real answers.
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

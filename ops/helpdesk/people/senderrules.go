package people

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"postraft/ops/api"
	"postraft/ops/helpdesk/domains"
	"postraft/ops/postfix/catalog"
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

// TracedSenders is the result of tracing the site's own senders through a change, which the review of its dry run does.
type TracedSenders struct {
	IsKnown        bool     // false if the change was not reviewed, as with "on-problem ignore"
	BlockedDomains []string // the hosted domains whose users can no longer send mail
}

// blockedDomains returns the hosted domains that the change blocks, and those about which the console should ask.
//
// An entry that refuses the senders of a hosted domain only if they are external does not block it. It still deserves a question, because
// it also refuses a user's message that returns through a forward or a mailing list.
func (c *comparison) blockedDomains() (blocked, questionable []string) {
	blocked = slices.Clone(c.Senders.BlockedDomains)
	for _, at := range c.changedPlaces() {
		uses := c.Uses[at.Table]
		if !slices.ContainsFunc(uses, isAddressAccess) || !c.isNewBlock(at) || !c.isHosted(at.Key) {
			continue
		}
		questionable = append(questionable, at.Key)
		if !c.Senders.IsKnown || slices.ContainsFunc(uses, isRecipientAccess) {
			blocked = append(blocked, at.Key)
		}
	}
	return distinct(blocked), distinct(blocked, questionable)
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
func (c *comparison) overriddenSenders(ctx context.Context) []string {
	senderTables := c.tablesWhere(isSenderAccess)
	var blocked []string
	for _, at := range c.changedPlaces() {
		if slices.Contains(senderTables, at.Table) && c.isNewBlock(at) {
			blocked = append(blocked, at.Key)
		}
	}
	var allowed []string
	for _, table := range senderTables {
		allowed = append(allowed, c.allowedSenders(table, blocked)...)
	}

	var overridden []string
	for _, sender := range distinct(allowed) {
		if ctx.Err() == nil && c.acceptsSender(c.before.Current, sender) && !c.acceptsSender(c.after.Current, sender) {
			overridden = append(overridden, sender)
		}
	}
	return overridden
}

// allowedSenders returns the keys of a table that one of the blocked keys may cover, and whose unchanged entries let their senders in.
func (c *comparison) allowedSenders(table string, blocked []string) []string {
	var allowed []string
	for key, item := range c.containingAny(table, blocked) {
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
			if address := string(key); isUserAddress(address) && !isRoleAddress(address) {
				return address
			}
		}
	}
	return ""
}

package people

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/internal/service/domains"
	"postraft/ops/route"
)

// An entry can be valid and still achieve nothing, because another table or rule decides first. This file compares the traced effect of
// a change with what the change is for. For example, a forward from ann@ to her stand-in Bob misses its intent if an earlier table in
// virtual_alias_maps has an entry for ann@ too, or if Bob's own mail is forwarded elsewhere.
//
// Traces use one of three versions of the tables: before.Current is without the change, after.Current is with it, and after.Permanent is
// with it once all temporary values, such as holiday forwards, have expired.

// An Intent says what a change is for, where its entries do not show that. The zero Intent expects only that each entry takes effect.
// All addresses are folded.
type Intent struct {
	// Diverted has the addresses whose mail is meant to go to somebody else, so that this needs no caution.
	Diverted []string

	// StandIns are meant to get the mail for the Diverted addresses.
	StandIns []string

	// NewName is meant to have the recipients and the protection that OldName has had.
	OldName string
	NewName string

	// JoinedLists are the aliases that are meant to get a new member.
	JoinedLists []string

	// BlockedSender is an address or a domain whose mail is meant to be refused.
	BlockedSender string
}

// SenderAccepted is the caution for an Intent.BlockedSender whose mail still arrives. Its effect has that sender as its Address, and no
// recipients.
const SenderAccepted api.Caution = "sender-accepted"

// missesIntent reports whether the mail for an address does not go where the change is meant to send it.
func (r *cautionReview) missesIntent(effect api.Effect) bool {
	switch {
	case slices.Contains(r.intent.Diverted, effect.Address) && r.missesStandIn(effect):
		return true
	case effect.Address == r.intent.NewName && r.missesOldRecipients(effect):
		return true
	case movesMail(effect):
		return false
	case r.isShadowed(effect.Address):
		return true
	default:
		// Nothing has moved. That is a failure for a new mailbox whose mail still reaches nobody.
		return len(effect.Now.Recipients) == 0 && r.addsMailbox(effect.Address)
	}
}

// missesStandIn reports whether one of the stand-ins does not get the mail, as when they are on holiday themselves.
func (r *cautionReview) missesStandIn(effect api.Effect) bool {
	return slices.ContainsFunc(r.intent.StandIns, func(standIn string) bool {
		// The permanent version shows the stand-in's own mailboxes, without any holiday forward.
		mailboxes := recipientsForLocalSender(r.Tracer(r.after.Permanent), standIn)
		getsMail := func(mailbox string) bool { return slices.Contains(effect.Now.Recipients, mailbox) }
		return len(mailboxes) > 0 && !slices.ContainsFunc(mailboxes, getsMail)
	})
}

// passesStandIn reports whether somebody gains diverted mail only because a stand-in has a temporary forward to them.
func (r *cautionReview) passesStandIn(effect api.Effect) bool {
	if !slices.Contains(r.intent.Diverted, effect.Address) {
		return false
	}
	unintended := effect.Now.Gains
	var forwardedTo []string
	for _, standIn := range r.intent.StandIns {
		unintended = without(unintended, recipientsForLocalSender(r.Tracer(r.after.Permanent), standIn))
		forwardedTo = append(forwardedTo, recipientsForLocalSender(r.Tracer(r.before.Current), standIn)...)
	}
	return slices.ContainsFunc(unintended, func(gainer string) bool { return slices.Contains(forwardedTo, gainer) })
}

// missesOldRecipients reports whether a recipient of the old name, such as an archive, is not a recipient of the new name. The person's
// own mailbox does not count, because it is renamed too.
func (r *cautionReview) missesOldRecipients(effect api.Effect) bool {
	oldRecipients := recipientsForLocalSender(r.Tracer(r.before.Current), r.intent.OldName)
	dropped := without(oldRecipients, effect.Now.Recipients)
	isSomebodyElse := func(recipient string) bool { return r.stemOf(recipient) != r.stemOf(r.intent.OldName) }
	return slices.ContainsFunc(dropped, isSomebodyElse)
}

// isShadowed reports whether the change gives a virtual alias other recipients, although Postfix never gets to that entry.
func (r *cautionReview) isShadowed(address string) bool {
	at, isWritten := r.writtenAlias(address)
	if !isWritten || at.Key != address || !slices.Contains(r.Tables[domains.AliasMaps], at.Table) {
		return false
	}
	if slices.Equal(allRecipientsOf(r.Item(at.Table, []byte(at.Key))), allRecipientsOf(r.after[at])) {
		return false
	}
	// The test replaces the entry's value with a unique address. If that is not the next hop, Postfix does not use the entry.
	const marker = "marker@unknown.invalid"
	withMarker := func(table, key string, stored dict.Item) []byte {
		if table == at.Table && key == at.Key {
			return []byte(marker)
		}
		return r.after.Current(table, key, stored)
	}
	hop := r.hop(withMarker, address)
	return hop.Mailbox != route.MailboxUnknown && !slices.Contains(hop.Next, marker)
}

// addsMailbox reports whether the change lists a new mailbox for an address in a hosted domain.
func (r *cautionReview) addsMailbox(address string) bool {
	isAdded := func(table string) bool {
		at := api.Place{Table: table, Key: address}
		return r.storedValue(at) == nil && r.plannedValue(at) != nil
	}
	return slices.ContainsFunc(r.mailboxTables(), isAdded) && r.hosts(r.after.Current, domainOf(address))
}

// acceptsSender reports whether mail from an address, or from any address of a domain, still reaches one of the site's addresses.
func (c *comparison) acceptsSender(sender string) bool {
	if !strings.Contains(sender, "@") {
		sender = anyUser + "@" + sender
	}
	recipient := c.someRecipient()
	if recipient == "" {
		return false
	}
	var result route.Result
	c.Batch(func() { result = c.traceFrom(c.after.Current, sender, recipient) })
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

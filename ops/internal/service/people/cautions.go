package people

import (
	"regexp"
	"slices"

	"postraft/ops/api"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/route"
)

// Some changes are valid, and cause no problem that a check could find, but are usually a mistake. This file marks their effects, so that
// a front end can ask first. There are three kinds of mistakes:
//
//   - Somebody gains the mail of an address that the change does not name (this file).
//   - Strangers can reach an address that was protected from them (protection.go).
//   - The change does not do what it is for (intent.go).
//
// For example, a new alias "ann@ bob@" is valid. But if Ann has a mailbox, she loses her mail to Bob, and the effect for ann@ gets the
// caution TakesOver.
//
// An effect says who gains and who loses the mail for one address, both now and once temporary values have expired. The rules see only
// the effects and the entries, so they are the same for every form. They use two versions of the tables: before.Current is the one without
// the change, and after.Current the one with it. A hop is the first step of an address in a version: its mailbox, and the alias that applies.

// withCautions returns the effects of a planned change with their cautions, and adds those that concern no recipient.
func (c *comparison) withCautions(effects []api.Effect, intent Intent) []api.Effect {
	review := &cautionReview{comparison: c, intent: intent, aliasOf: map[string]api.Place{}, namedUsers: map[string]bool{}}
	var ofSenders []api.Effect
	for _, at := range c.changedPlaces() {
		review.indexPlace(at)
		if c.blocksHostedDomain(at) {
			ofSenders = append(ofSenders, api.Effect{Address: at.Key, Caution: api.BlocksDomain})
		}
	}
	c.Batch(func() {
		for i, effect := range effects {
			effects[i].Caution = review.cautionFor(effect)
		}
	})
	if intent.BlockedSender != "" && c.acceptsSender(intent.BlockedSender) {
		ofSenders = append(ofSenders, api.Effect{Address: intent.BlockedSender, Caution: SenderAccepted})
	}
	return append(ofSenders, effects...)
}

// A cautionReview applies the rules to the effects of one planned change.
type cautionReview struct {
	*comparison
	intent Intent

	aliasOf    map[string]api.Place // the changed alias of each address, which may be a deleted one
	namedUsers map[string]bool      // the local parts for which the change writes an alias or another redirection
}

// storedValue returns the value that an entry has without the change, or nil.
func (c *comparison) storedValue(at api.Place) []byte {
	return c.Item(at.Table, []byte(at.Key)).Current().Value
}

// plannedValue returns the value that the change gives an entry. It is nil if the change deletes the entry, or does not touch it.
func (c *comparison) plannedValue(at api.Place) []byte {
	return c.after[at].Current().Value
}

// indexPlace adds a changed entry to aliasOf and namedUsers.
func (r *cautionReview) indexPlace(at api.Place) {
	isWritten := r.plannedValue(at) != nil
	if isWritten && slices.Contains(r.ForwardingTables(), at.Table) {
		r.namedUsers[userOf(at.Key)] = true
	}
	if !slices.Contains(r.ListTables, at.Table) {
		return
	}
	address := r.addressOf(at)
	// If an alias moves to another table, the written entry takes precedence over the deleted one.
	if _, isIndexed := r.aliasOf[address]; isWritten || !isIndexed {
		r.aliasOf[address] = at
	}
}

// cautionFor returns the most specific caution that applies to an effect, or "".
func (r *cautionReview) cautionFor(effect api.Effect) api.Caution {
	switch {
	case r.takesOver(effect):
		return api.TakesOver
	case r.createsTemporaryAddress(effect.Address):
		return api.TemporaryAddress
	case r.losesProtection(effect.Address):
		return api.Unprotected
	case effect.Unknown:
		return ""
	case r.missesIntent(effect):
		return api.Ineffective
	case r.leavesSite(effect):
		return api.LeavesSite
	case r.sharesMail(effect), r.passesStandIn(effect):
		return api.SharesMail
	default:
		return ""
	}
}

// writtenAlias returns the place of the alias that the change writes for a single address.
func (r *cautionReview) writtenAlias(address string) (at api.Place, isWritten bool) {
	at, isChanged := r.aliasOf[address]
	return at, isChanged && isUserAddress(address) && r.plannedValue(at) != nil
}

// takesOver reports whether a written alias takes the mail of an existing address away from its mailbox, or from another alias.
func (r *cautionReview) takesOver(effect api.Effect) bool {
	at, isWritten := r.writtenAlias(effect.Address)
	if !isWritten || slices.Contains(r.intent.Diverted, effect.Address) {
		return false
	}
	losers := slices.Concat(effect.Now.Loses, permanentShift(effect).Loses)
	oldHop := r.hop(r.before.Current, effect.Address)
	bypassesMailbox := oldHop.Mailbox == route.MailboxListed && slices.Contains(losers, effect.Address)

	switch {
	case bypassesMailbox:
		return true
	case r.storedValue(at) != nil:
		return false // Whoever edits an existing alias sees the recipients that it had.
	case oldHop.Mailbox == route.MailboxUnknown:
		return true // The new alias may hide an entry that the caller cannot see.
	default:
		return r.isInUse(r.before.Current, oldHop) && len(losers) > 0 // It hides an alias in another table or domain.
	}
}

// createsTemporaryAddress reports whether the change writes a temporary alias for an address that does not exist.
func (r *cautionReview) createsTemporaryAddress(address string) bool {
	at, isWritten := r.writtenAlias(address)
	if !isWritten || !r.after[at].IsTemporary() {
		return false
	}
	old := r.hop(r.before.Current, address)
	return old.Mailbox == route.MailboxAbsent && !r.isInUse(r.before.Current, old)
}

// sharesMail reports whether somebody gains the mail of an address for which the change writes no alias. For example, a forward for
// gina@ also applies to payroll@ if Gina is on that list.
func (r *cautionReview) sharesMail(effect api.Effect) bool {
	address := effect.Address
	isIntended := r.namedUsers[userOf(address)] || slices.Contains(r.intent.Diverted, address)
	if isIntended {
		return false
	}
	hadRecipients := len(effect.Now.Loses) > 0 || len(effect.Now.Recipients) > len(effect.Now.Gains)
	leadsToChangedAddress := r.referrers[address]
	if !hadRecipients && !leadsToChangedAddress {
		return false // The change only makes the address valid, as when a domain is added or a block is lifted.
	}
	isStranger := func(gainer string) bool { return !r.isEntitled(gainer, address) }
	return slices.ContainsFunc(newRecipientsOf(effect), isStranger) && !r.isExpectedToFollow(address)
}

// newRecipientsOf returns who gains mail, permanently or for some time. It leaves out permanent recipients who merely get their mail back
// early, because the change ends a temporary forward.
func newRecipientsOf(effect api.Effect) []string {
	permanent := permanentShift(effect)
	temporaryGains := without(effect.Now.Gains, permanent.Recipients)
	return slices.Concat(permanent.Gains, temporaryGains)
}

// isEntitled reports whether a recipient who gains the mail of an address has been its addressee all along. That is so for the mailbox
// of the address itself, for a person under their new name, and for a mailbox whose forward the change ends.
func (r *cautionReview) isEntitled(gainer, address string) bool {
	mailbox := r.withoutExtension(gainer)
	if userOf(gainer) == userOf(address) || gainer == r.intent.NewName || mailbox == r.intent.NewName {
		return true
	}
	_, hasChangedAlias := r.aliasOf[mailbox]
	return hasChangedAlias && r.hop(r.before.Current, mailbox).Mailbox != route.MailboxAbsent
}

// leavesSite reports whether an alias leads into a domain that the change ends hosting. Its recipients may look the same as before, but
// Postfix now sends their copies to whichever server the DNS names.
func (r *cautionReview) leavesSite(effect api.Effect) bool {
	if !r.referrers[effect.Address] || !r.hosts(r.after.Current, domainOf(effect.Address)) {
		return false
	}
	return slices.ContainsFunc(effect.Now.Recipients, func(recipient string) bool {
		domain := domainOf(recipient)
		isDomainChanged := r.seen["@"+domain]
		return isDomainChanged && r.hosts(r.before.Current, domain) && !r.hosts(r.after.Current, domain)
	})
}

// hosts reports whether a version of the tables is known to put a domain into an address class.
func (d *Directory) hosts(version Version, domain string) bool {
	found, isKnown := d.Tracer(version).Classify(domain)
	return isKnown && found.Class != ""
}

// isInUse reports whether an address is somebody's, itself or through an alias domain. A catch-all does not count.
func (d *Directory) isInUse(version Version, hop route.Hop) bool {
	exists := func(hop route.Hop) bool { return hop.Mailbox == route.MailboxListed || hop.HasOwnAlias() }
	if exists(hop) {
		return true
	}
	isInAliasDomain := hop.KeepsUser && len(hop.Next) == 1 // as with "@old.example @example.com"
	return isInAliasDomain && exists(d.hop(version, hop.Next[0]))
}

// refusingAction matches the actions of access(5) that keep mail from being delivered.
var refusingAction = regexp.MustCompile(`(?i)^(reject|discard|defer|hold|[45]\d\d\s+\S+)(\s|$)`)

// blocksHostedDomain reports whether the change refuses all mail from or for one of the site's own domains. No trace could show all of
// that, because each service and each kind of client has its own restrictions.
func (c *comparison) blocksHostedDomain(at api.Place) bool {
	if !slices.ContainsFunc(c.Uses[at.Table], isAddressAccess) || !refusingAction.Match(c.plannedValue(at)) {
		return false
	}
	wasRefused := refusingAction.Match(c.storedValue(at))
	return !wasRefused && c.isHosted(at.Key)
}

func isAddressAccess(use catalog.Use) bool {
	keys := catalog.Of(use).Keys
	return keys == catalog.SenderKeys || keys == catalog.RecipientKeys
}

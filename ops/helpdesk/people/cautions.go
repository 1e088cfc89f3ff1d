package people

import (
	"context"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/route"
)

// This file decides which effects of a change are surprises, and has the rules for those in which somebody gains mail. The others are in:
//
//   - losses.go: somebody loses mail, or an address ends;
//   - protection.go: strangers can write to a protected address, or read its mail;
//   - intent.go: the change does not do what it is for;
//   - overwrites.go and senderrules.go: what only the entries show, and who may write.
//
// For example, a new alias "ann@ bob@" is valid. But if Ann has a mailbox, she loses her mail to Bob, and the effect for ann@ gets the
// caution TakesOver.

// A cautionReview applies the rules to the effects of one planned change.
type cautionReview struct {
	*comparison
	intent     Intent
	isDiverted map[string]bool // Intent.Diverted as a set

	aliasOf map[string]api.Place // the changed alias of each address, which may be a deleted one

	// These say what the change is meant for. A user is a local part, which also stands for its twins in alias domains.
	redirectedUsers map[string]bool // whose mail may get other recipients
	targetedUsers   map[string]bool // whose mail may lose recipients
	targetedDomains map[string]bool // in which all addresses may lose recipients

	expectedLosers map[string]bool // see findExpectedLosers
	expectedHeirs  []string        // the final recipients of Intent.Heirs
}

// review returns the surprises of a planned change. It sets the caution of each effect, and adds the effects that concern no recipient.
func (c *comparison) review(ctx context.Context, effects []api.Effect, intent Intent) ([]api.Effect, []Surprise) {
	r := c.newCautionReview(intent)
	listedTargets := c.stillListedTargets(intent)
	var surprises []Surprise
	c.Batch(func() {
		surprises = nil // Batch repeats this function until all lookups have real answers. Only the last call counts.
		r.findExpectedLosers(effects)
		r.expectedHeirs = r.finalRecipients(c.after, intent.Heirs)
		for i, effect := range effects {
			if ctx.Err() != nil {
				break // The outlook is then partial.
			}
			found := r.surprisesOf(effect)
			effects[i].Caution = ""
			if len(found) > 0 {
				effects[i].Caution = found[0].Caution
			}
			surprises = append(surprises, found...)
		}
		surprises = append(surprises, r.surprisesOfEntries(surprises)...)
		if intent.Person != "" {
			for _, mailbox := range r.missedMailboxes(listedTargets) {
				surprises = append(surprises, Surprise{Caution: MissesMailbox, Effect: api.Effect{Address: intent.Person}, Detail: mailbox})
			}
		}
	})
	// A temporary address is a surprise only in a forward. Other changes create one on purpose, as for a trade fair.
	if len(intent.StandIns) == 0 {
		surprises = slices.DeleteFunc(surprises, func(surprise Surprise) bool { return surprise.Caution == api.TemporaryAddress })
	}
	if c.Tracer == nil {
		return effects, surprises
	}

	blocked, questionable := c.blockedDomains()
	for _, domain := range blocked {
		effects = append(effects, api.Effect{Address: domain, Caution: api.BlocksDomain})
	}
	for _, domain := range questionable {
		surprises = append(surprises, surpriseAbout(api.BlocksDomain, domain))
	}
	for _, sender := range c.overriddenSenders(ctx) {
		surprises = append(surprises, surpriseAbout(SenderOverridden, sender))
	}
	if intent.BlockedSender != "" && c.acceptsSender(c.after.Current, intent.BlockedSender) {
		surprises = append(surprises, surpriseAbout(SenderAccepted, intent.BlockedSender))
	}
	if intent.RemovedDomain != "" && c.StaysHosted(intent.RemovedDomain) {
		surprises = append(surprises, surpriseAbout(StaysHosted, intent.RemovedDomain))
	}
	return effects, surprises
}

func surpriseAbout(caution api.Caution, address string) Surprise {
	return Surprise{Caution: caution, Effect: api.Effect{Address: address}}
}

func (c *comparison) newCautionReview(intent Intent) *cautionReview {
	r := &cautionReview{
		comparison:      c,
		intent:          intent,
		isDiverted:      setOf(intent.Diverted),
		aliasOf:         map[string]api.Place{},
		redirectedUsers: map[string]bool{},
		targetedUsers:   map[string]bool{},
		targetedDomains: map[string]bool{},
	}
	for _, at := range c.changedPlaces() {
		r.indexAlias(at)
		if len(intent.Leaving) == 0 {
			r.nameKey(at)
		}
	}
	for _, address := range intent.Named {
		r.redirectedUsers[mailaddr.LocalPart(address)] = true
		r.targetedUsers[mailaddr.LocalPart(address)] = true
	}
	return r
}

// storedValue returns the value that an entry has without the change, or nil.
func (c *comparison) storedValue(at api.Place) []byte {
	return c.Item(at.Table, []byte(at.Key)).Current().Value
}

// plannedValue returns the value that the change gives an entry. It is nil if the change deletes the entry, or does not touch it.
func (c *comparison) plannedValue(at api.Place) []byte {
	return c.after[at].Current().Value
}

// nameKey records that the change is meant for the address or the domain of a changed entry.
func (r *cautionReview) nameKey(at api.Place) {
	isRedirection := r.plannedValue(at) != nil && slices.Contains(r.ForwardingTables(), at.Table)
	if isRedirection {
		r.redirectedUsers[mailaddr.LocalPart(at.Key)] = true
	}
	r.targetedUsers[mailaddr.LocalPart(at.Key)] = true
	// A new catch-all is meant for the unlisted addresses only, whereas a rule or a deletion is meant for the whole domain.
	if !isUserAddress(at.Key) && !isRedirection {
		r.targetedDomains[strings.TrimPrefix(at.Key, "@")] = true
	}
}

func (r *cautionReview) indexAlias(at api.Place) {
	if !slices.Contains(r.ListTables, at.Table) {
		return
	}
	isWritten := r.plannedValue(at) != nil
	address := r.addressOf(at)
	// If an alias moves to another table, the written entry takes precedence over the deleted one.
	if _, isIndexed := r.aliasOf[address]; isWritten || !isIndexed {
		r.aliasOf[address] = at
	}
}

// surprisesOf applies the rules to one effect. The most specific surprise comes first.
func (r *cautionReview) surprisesOf(effect api.Effect) []Surprise {
	var found []Surprise
	add := func(caution api.Caution, about api.Effect) {
		found = append(found, Surprise{Caution: caution, Effect: about})
	}
	switch {
	case r.takesOver(effect):
		add(api.TakesOver, effect)
	case r.createsTemporaryAddress(effect.Address):
		add(api.TemporaryAddress, effect)
	case effect.Unknown:
		// The trace cannot tell who gains the mail, but the entry does.
		if untraced := r.effectOfEntry(effect.Address); r.joinsPerson(untraced) {
			add(api.SharesMail, untraced)
		}
	}
	isExplained := len(found) > 0 || effect.Unknown
	if r.losesProtection(effect.Address) {
		add(api.Unprotected, effect)
	}
	if isExplained {
		return found
	}

	if target := r.endedAliasTarget(effect.Address); target != "" {
		return append(found, Surprise{Caution: EndsAddress, Effect: effect, Detail: target})
	}
	if caution := r.cautionForShift(effect); caution != "" {
		add(caution, effect)
		return found
	}
	// An effect describes a stranger's message, unless no stranger has reached anybody before. If the change only now keeps strangers
	// out, that hides what it does to the mail of the site's own senders.
	if effect.Now.Internal && len(effect.Now.Recipients) == 0 {
		own := r.compareForOwnSender(effect.Address)
		if caution := r.cautionForShift(own); caution != "" {
			add(caution, own)
		}
	}
	return found
}

// cautionForShift returns the most specific caution for who gains and who loses the mail of an address, or "".
func (r *cautionReview) cautionForShift(effect api.Effect) api.Caution {
	switch {
	case r.missesIntent(effect):
		return api.Ineffective
	case r.leavesSite(effect):
		return api.LeavesSite
	case r.intent.Undo != NoUndo:
		return ""
	case r.sharesMail(effect), r.reachesStandIn(effect), r.joinsPerson(effect), r.gainsOutsideReader(effect):
		return api.SharesMail
	case r.endsAddress(effect):
		return EndsAddress
	case r.losesMail(effect):
		return LosesMail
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
	if !isWritten || r.isDiverted[effect.Address] {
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
	isIntended := r.redirectedUsers[mailaddr.LocalPart(address)] || r.isDiverted[address]
	if isIntended {
		return false
	}
	leadsToChangedAddress := r.referrers[address]
	if !hadRecipients(effect) && !leadsToChangedAddress {
		return false // The change only makes the address valid, as when a domain is added or a block is lifted.
	}
	isStranger := func(gainer string) bool { return !r.isEntitled(gainer, address) }
	return slices.ContainsFunc(newRecipientsOf(effect), isStranger) && !r.isExpectedToFollow(address)
}

// reachesStandIn reports whether somebody gains mail only through a temporary forward that is not part of the change. For example, Gina
// joins payroll@ during her holiday, and so her stand-in gets that list.
func (r *cautionReview) reachesStandIn(effect api.Effect) bool {
	address := effect.Address
	_, hasChangedAlias := r.aliasOf[address]
	if effect.AfterExpiry == nil || !hasChangedAlias && !r.referrers[address] || r.isFurtherName(effect) {
		return false
	}
	withoutOtherForwards := func(table, key string, stored dict.Item) []byte {
		return r.after.item(table, key, stored.WithoutTemporary()).Current().Value
	}
	recipients := recipientsForLocalSender(r.Tracer(r.after.Current), traceable(address))
	standIns := without(recipients, recipientsForLocalSender(r.Tracer(withoutOtherForwards), traceable(address)))
	return slices.ContainsFunc(effect.Now.Gains, func(gainer string) bool { return slices.Contains(standIns, gainer) })
}

// joinsPerson reports whether somebody gains the mail of an address that is meant to be a list, but is one person's.
func (r *cautionReview) joinsPerson(effect api.Effect) bool {
	isJoined := slices.Contains(r.intent.JoinedLists, effect.Address) && len(newRecipientsOf(effect)) > 0
	return isJoined && r.isPersonal(r.before, effect.Address)
}

// effectOfEntry returns an effect in which the new members of the written alias for an address gain its mail.
func (r *cautionReview) effectOfEntry(address string) api.Effect {
	effect := api.Effect{Address: address}
	if at, isWritten := r.writtenAlias(address); isWritten {
		members := distinct(allRecipientsOf(r.Item(at.Table, []byte(at.Key))))
		effect.Now.Gains = without(distinct(allRecipientsOf(r.after[at])), members)
	}
	return effect
}

// newRecipientsOf returns who gains mail, permanently or for some time. It leaves out permanent recipients who merely get their mail back
// early, because the change ends a temporary forward.
func newRecipientsOf(effect api.Effect) []string {
	permanent := permanentShift(effect)
	temporaryGains := without(effect.Now.Gains, permanent.Recipients)
	return slices.Concat(permanent.Gains, temporaryGains)
}

// isEntitled reports whether a recipient who gains the mail of an address has been its addressee all along. That is so for the mailbox
// of the address itself, for a person under their new name, for an heir, and for a mailbox whose forward the change ends.
func (r *cautionReview) isEntitled(gainer, address string) bool {
	mailbox := r.withoutExtension(gainer)
	if slices.Contains(r.expectedHeirs, gainer) || slices.Contains(r.expectedHeirs, mailbox) {
		return true
	}
	if mailaddr.LocalPart(gainer) == mailaddr.LocalPart(address) || gainer == r.intent.NewName || mailbox == r.intent.NewName {
		return true
	}
	leadsToMailbox := slices.Contains(r.changedAliasesBehind(address), mailbox)
	return leadsToMailbox && r.hop(r.before.Current, mailbox).Mailbox != route.MailboxAbsent
}

// leavesSite reports whether an alias leads into a domain that the change ends hosting. Its recipients may look the same as before, but
// Postfix now sends their copies to whichever server the DNS names.
func (r *cautionReview) leavesSite(effect api.Effect) bool {
	if !r.referrers[effect.Address] || !r.hosts(r.after.Current, mailaddr.Domain(effect.Address)) {
		return false
	}
	return slices.ContainsFunc(effect.Now.Recipients, func(recipient string) bool {
		domain := mailaddr.Domain(recipient)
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

package people

import (
	"cmp"
	"slices"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/helpdesk/domains"
	"postraft/ops/route"
)

// An entry can be valid and still achieve nothing, because another table or rule decides first. This file compares the traced effect of
// a change with what the change is for. For example, a forward from ann@ to her stand-in Bob misses its intent if an earlier table in
// virtual_alias_maps has an entry for ann@ too, or if Bob's own mail is forwarded elsewhere.

// An Intent says what a change is for. Every difference in mail that it does not cover is a Surprise. With the zero Intent, the change is
// for the addresses whose entries it writes or deletes. All addresses are folded.
type Intent struct {
	// Person is the address that somebody has entered for a person whose whole mail is meant to move.
	Person string

	// Diverted has the addresses whose mail is meant to go to somebody else, and StandIns are meant to get it.
	Diverted []string
	StandIns []string

	// Leaving has the recipients who are meant to lose all their mail. The entries of such a change are the result of a search, so they
	// do not count as intended. Only Named does, which has the addresses that are meant to end or to pass to somebody else.
	Leaving []string
	Named   []string

	// Heirs are meant to get whatever the Leaving recipients have got.
	Heirs []string

	// NewName is meant to have the recipients and the protection that OldName has had.
	OldName string
	NewName string

	// JoinedLists are the aliases that are meant to get a new member. Member is meant to get no more mail through LeftList.
	JoinedLists []string
	LeftList    string
	Member      string

	// BlockedSender is an address or a domain whose mail is meant to be refused.
	BlockedSender string

	// RemovedDomain is meant to be no longer hosted.
	RemovedDomain string

	// Added has the entries that are meant to be new. Their form does not show what they would overwrite.
	Added []api.Place

	Undo Undo
}

// An Undo says how much of an earlier state a change is meant to restore.
type Undo int

// The kinds of undo.
const (
	NoUndo     Undo = iota
	UndoOlder       // people are meant to get the mail that they had, but the tables have changed since
	UndoNewest      // the tables return exactly to their previous state, so nothing is a surprise
)

// missesIntent reports whether the mail for an address does not go where the change is meant to send it.
func (r *cautionReview) missesIntent(effect api.Effect) bool {
	switch {
	case r.isDiverted[effect.Address] && r.missesStandIn(effect):
		return true
	case effect.Address == r.intent.NewName && r.missesOldRecipients(effect):
		return true
	case effect.Address == r.intent.LeftList:
		return r.keepsMember(effect)
	case r.staysClosed(effect):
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

// staysClosed reports whether the change writes an alias for an address that the access rule of an earlier departure still rejects.
func (r *cautionReview) staysClosed(effect api.Effect) bool {
	_, isWritten := r.writtenAlias(effect.Address)
	return isWritten && effect.Now.Internal && slices.ContainsFunc(r.rulesOfDeparture(effect.Address), func(rule Entry) bool {
		_, isChanged := r.after[rule.Place]
		return !isChanged
	})
}

// keepsMember reports whether somebody who leaves a list still gets its mail, as through another list on it.
func (r *cautionReview) keepsMember(effect api.Effect) bool {
	own := recipientsForLocalSender(r.Tracer(r.after.Permanent), r.intent.Member)
	return len(own) > 0 && !slices.ContainsFunc(own, func(mailbox string) bool {
		return !slices.ContainsFunc(effect.Now.Recipients, func(recipient string) bool { return r.withoutExtension(recipient) == mailbox })
	})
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

// missesOldRecipients reports whether a recipient of the old name, such as an archive, is not a recipient of the new name. The person's
// own mailbox does not count, because it is renamed too.
func (r *cautionReview) missesOldRecipients(effect api.Effect) bool {
	oldRecipients := recipientsForLocalSender(r.Tracer(r.before.Current), r.intent.OldName)
	dropped := without(oldRecipients, recipientsForLocalSender(r.Tracer(r.after.Current), effect.Address))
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
	return slices.ContainsFunc(r.mailboxTables(), isAdded) && r.hosts(r.after.Current, mailaddr.Domain(address))
}

// missedMailboxes returns the mailboxes that are probably the person's own, although the change leaves their mail alone. That happens
// if somebody enters the nickname bob@ for the mailbox bob.stone@. listed has the recipients of that address whom other aliases name too.
func (r *cautionReview) missedMailboxes(listed []string) []string {
	person := r.intent.Person
	var missed []string
	mailbox := cmp.Or(r.mailboxBehind(person), r.addressBehindExtension(person))
	if r.isDiverted[person] {
		missed = distinct(listed, []string{mailbox})
	} else {
		// Only a recipient is replaced. That may well be an alias such as jobs@.
		missed = slices.DeleteFunc(slices.Clone(listed), func(recipient string) bool { return !isSpellingOf(person, recipient) })
	}
	return slices.DeleteFunc(missed, func(address string) bool { return address == "" || r.isDiverted[address] })
}

// addressBehindExtension returns karl@ for the departure of karl+news@, or "". A namesake such as the mailbox karl-otto@ is somebody else.
func (r *cautionReview) addressBehindExtension(address string) string {
	base := r.withoutExtension(address)
	if len(r.intent.Leaving) == 0 || base == address || r.Tracer == nil {
		return ""
	}
	hop := r.permanentHop(address)
	leadsToBase := hop.Address == base || hop.Mailbox != route.MailboxListed && slices.Contains(hop.Next, base)
	if !leadsToBase || !r.isInUse(r.before.Permanent, r.permanentHop(base)) {
		return ""
	}
	return base
}

// mailboxBehind returns the mailbox that is the only recipient of an alias, or "".
func (d *Directory) mailboxBehind(address string) string {
	chain := d.aliasChain(address)
	if len(chain) == 0 {
		return ""
	}
	last := d.permanentHop(chain[len(chain)-1])
	hasSameUser := mailaddr.LocalPart(last.Address) == mailaddr.LocalPart(address)
	// A domain that accepts any address lists no mailboxes, so only the name can tell.
	isLikelyMailbox := last.Mailbox == route.MailboxPossible && len(last.Next) == 0 && !hasSameUser && isSpellingOf(address, last.Address)
	// Nobody writes to the UNIX account bob@localhost, to which bob@example.com delivers.
	isOwnAccount := last.IsLocal && hasSameUser
	if last.Mailbox != route.MailboxListed && !isLikelyMailbox || isOwnAccount || last.Address == d.withoutExtension(address) {
		return ""
	}
	return last.Address
}

// stillListedTargets returns the recipients of a leaving person's alias whom other aliases still name after the change. It must not be
// called inside Batch.
func (c *comparison) stillListedTargets(intent Intent) []string {
	if len(intent.Leaving) == 0 {
		return nil
	}
	var hop route.Hop
	c.Batch(func() { hop = c.permanentHop(intent.Person) })
	if isMailbox(hop) || !hop.HasOwnAlias() {
		return nil
	}
	var listed []string
	for _, target := range hop.Next {
		namesTarget := func(alias *Entry) bool {
			planned := c.after.item(alias.Table, alias.Key, alias.Item)
			return alias.Key != hop.Key && alias.Key != target && slices.Contains(allRecipientsOf(planned), target)
		}
		// In a domain that accepts any address, the alias may as well be a forward to a colleague.
		mayBePerson := hop.Mailbox == route.MailboxAbsent || isSpellingOf(intent.Person, target)
		if mayBePerson && slices.ContainsFunc(c.mentioning(c.stemOf(target)), namesTarget) {
			listed = append(listed, target)
		}
	}
	return listed
}

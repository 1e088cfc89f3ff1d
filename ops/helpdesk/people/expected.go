package people

import (
	"slices"

	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/route"
)

// People who are asked about what they have expected learn to confirm without reading. This file recognizes the addresses that are expected
// to follow a change:
//
//   - Whoever joins sales@ gets all that reaches this list, including the mail for all@.
//   - Whoever stands in for anna.berg@ also gets the mail for her nickname anna@.
//
// By contrast, it is a surprise that a stand-in gets the mail for payroll@, because nobody has thought of the lists that Anna is on.

const (
	// minEmbeddedName is the length from which a name counts as a part of a longer word, as "berg" does in aberg@.
	minEmbeddedName = 4

	// maxAliasChain limits a chain of aliases, which a pattern table can make endless.
	maxAliasChain = 10
)

// isExpectedToFollow reports whether an address only leads to changed aliases of which it is known to be a part.
func (r *cautionReview) isExpectedToFollow(address string) bool {
	changed := r.changedAliasesBehind(address)
	isSurprising := func(alias string) bool { return !r.isList(alias) && !r.isNicknameOf(address, alias) }
	return len(changed) > 0 && !slices.ContainsFunc(changed, isSurprising)
}

// changedAliasesBehind returns the addresses with a changed alias to which an address leads, including the address itself.
func (r *cautionReview) changedAliasesBehind(address string) []string {
	var changed []string
	way := []string{address}
	for i := 0; i < len(way); i++ {
		if _, isChanged := r.aliasOf[way[i]]; isChanged {
			changed = append(changed, way[i])
		}
		for _, next := range r.leadsTo[way[i]] {
			if !slices.Contains(way, next) {
				way = append(way, next)
			}
		}
	}
	return changed
}

// isList reports whether the change edits the members of a list, as opposed to forwarding a person's mail. An alias with one recipient
// may be either, so only the intent can make it a list.
func (r *cautionReview) isList(address string) bool {
	if _, isWritten := r.writtenAlias(address); !isWritten || r.isDiverted[address] {
		return false
	}
	hop := r.hop(r.before.Permanent, address)
	if isMailbox(hop) || !r.redirectedUsers[mailaddr.LocalPart(address)] && !r.redirectedUsers[mailaddr.LocalPart(hop.Key)] {
		return false
	}
	if slices.Contains(r.intent.JoinedLists, address) {
		return !r.isPersonal(r.before, address)
	}
	return hop.HasOwnAlias() && len(hop.Next) > 1
}

// isFurtherName reports whether an address is just another name for a person or a list, and so is expected to follow their forwards. That
// holds in an alias domain, after a change of name, and for a new alias with one recipient.
func (r *cautionReview) isFurtherName(effect api.Effect) bool {
	hop := r.hop(r.after.Current, traceable(effect.Address))
	isNewAlias := !hadRecipients(effect) && len(hop.Next) == 1 && !r.isDiverted[effect.Address]
	return hop.KeepsUser || r.intent.NewName != "" || isNewAlias
}

// isNicknameOf reports whether an address is another spelling of a person's name, and leads only to that person.
func (r *cautionReview) isNicknameOf(address, person string) bool {
	return address != person && isSpellingOf(address, person) && slices.Contains(r.aliasChain(address), person)
}

// aliasChain returns the addresses through which the mail for an address passes, up to a mailbox or a second recipient.
// For example, bob@old.example may pass through bob@example.com to the mailbox bob.stone@example.com. Temporary values do not count.
func (d *Directory) aliasChain(address string) []string {
	var chain []string
	for {
		hop := d.permanentHop(address)
		if hop.Mailbox == route.MailboxListed || len(hop.Next) != 1 || slices.Contains(chain, hop.Next[0]) || len(chain) == maxAliasChain {
			return chain
		}
		address = hop.Next[0]
		chain = append(chain, address)
	}
}

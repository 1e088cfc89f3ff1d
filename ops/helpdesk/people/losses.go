package people

import (
	"slices"

	"postraft/dict/mailaddr"
	"postraft/ops/api"
)

// This file finds the losses of mail that the Intent of a change does not cover.
//
// A loss is intended if the change targets the address, or if the loser is expected: somebody who is leaving, or whose mail is diverted.
//
// For example, Tom departs. It is intended that he loses the mail for sales@, a list that he is on, and that his nickname tom.b@ ends. It
// is a surprise that anna@ ends too, whose mail he has got since she left.

// findExpectedLosers sets expectedLosers to the recipients who may lose mail for any address, because they get it only by way of an address
// that the change is meant for. Whoever leaves sales@ also loses the mail for all@, which includes that list.
func (r *cautionReview) findExpectedLosers(effects []api.Effect) {
	if r.intent.OldName != "" {
		r.expectedLosers = map[string]bool{r.intent.OldName: true} // A new name is meant to cost nobody else any mail.
		return
	}
	losers := r.finalRecipients(r.before, slices.Concat(r.intent.Leaving, r.intent.Diverted))
	for _, effect := range effects {
		if r.targetedUsers[mailaddr.LocalPart(effect.Address)] {
			losers = append(losers, allLosersOf(effect)...)
		}
	}
	r.expectedLosers = setOf(losers)
}

// finalRecipients returns who gets the mail for some addresses in a draft of the tables, now or once temporary values have expired.
func (r *cautionReview) finalRecipients(draft Draft, addresses []string) []string {
	if r.Tracer == nil {
		return nil
	}
	recipients := slices.Clone(addresses)
	for _, address := range addresses {
		if r.mustStop() {
			break
		}
		recipients = append(recipients, recipientsForLocalSender(r.Tracer(draft.Current), address)...)
		recipients = append(recipients, recipientsForLocalSender(r.Tracer(draft.Permanent), address)...)
	}
	return distinct(recipients)
}

// allLosersOf returns who loses the mail for an address, now or after an expiry.
func allLosersOf(effect api.Effect) []string {
	return distinct(effect.Now.Loses, permanentShift(effect).Loses)
}

// isTargeted reports whether the Intent names an address or its domain. A person's nickname is as good as their own address.
func (r *cautionReview) isTargeted(address string) bool {
	if r.targetedUsers[mailaddr.LocalPart(address)] || r.targetedDomains[mailaddr.Domain(address)] {
		return true
	}
	person := r.intent.Person
	return r.isDiverted[person] && r.isNicknameOf(address, person)
}

// endsAddress reports whether nobody is left to get the mail for an address that the change does not target.
func (r *cautionReview) endsAddress(effect api.Effect) bool {
	ends := func(shift api.Shift) bool {
		return len(shift.Loses) > 0 && len(shift.Recipients) == 0 && !shift.Internal
	}
	return (ends(effect.Now) || ends(permanentShift(effect))) && !r.isTargeted(effect.Address)
}

// endedAliasTarget returns example.com for @old.example, if the change ends "@old.example @example.com" or the domain itself. That ends an
// address of every person and list, although no entry names them. It returns "" for any other address.
func (r *cautionReview) endedAliasTarget(address string) string {
	if !isDomainWide(address) || r.intent.Undo != NoUndo {
		return ""
	}
	isAliasDomain := func(version Version) bool {
		return r.hop(version, traceable(address)).KeepsUser && r.hosts(version, mailaddr.Domain(address))
	}
	old := r.hop(r.before.Permanent, traceable(address))
	if len(old.Next) == 0 || !isAliasDomain(r.before.Permanent) || isAliasDomain(r.after.Permanent) {
		return ""
	}
	return mailaddr.Domain(old.Next[0])
}

// losesMail reports whether an address that the change does not target loses a recipient who is not an expected loser.
func (r *cautionReview) losesMail(effect api.Effect) bool {
	isUnexpected := func(loser string) bool {
		// The Address of a hop lacks the extension of ann+news@, but keeps that of the colleague ann-marie@.
		withoutExtension := r.hop(r.before.Current, loser).Address
		return !r.expectedLosers[loser] && !r.expectedLosers[withoutExtension]
	}
	return !r.isTargeted(effect.Address) && slices.ContainsFunc(allLosersOf(effect), isUnexpected)
}

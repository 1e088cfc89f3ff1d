package people

import (
	"slices"

	"postraft/ops/api"
)

// This file finds the losses of mail that the intent of a change does not cover. An effect says who loses the mail for one address.
//
// For example, Tom departs. It is intended that he loses the mail for sales@, a list that he is on, and that his nickname tom.b@ ends. It
// is a surprise that anna@ ends too, whose mail he has got since she left.

// findExpectedLosers sets expectedLosers to the recipients who may lose mail for any address, because they get it only by way of an address
// that the change is meant for. Whoever leaves sales@ also loses the mail for all@, which includes that list.
func (r *cautionReview) findExpectedLosers(effects []api.Effect) {
	r.expectedLosers = map[string]bool{}
	if r.intent.OldName != "" {
		r.expectedLosers[r.intent.OldName] = true // A new name is meant to cost nobody else any mail.
		return
	}
	losers := r.finalRecipients(r.before, slices.Concat(r.intent.Leaving, r.intent.Diverted))
	for _, effect := range effects {
		if r.namedUsers[userOf(effect.Address)] {
			losers = append(losers, allLosersOf(effect)...)
		}
	}
	for _, loser := range losers {
		r.expectedLosers[loser] = true
	}
}

// finalRecipients returns who gets the mail for some addresses in a draft of the tables, now or once temporary values have expired.
func (r *cautionReview) finalRecipients(draft Draft, addresses []string) []string {
	if r.Tracer == nil {
		return nil
	}
	recipients := slices.Clone(addresses)
	for _, address := range addresses {
		recipients = append(recipients, recipientsForLocalSender(r.Tracer(draft.Current), address)...)
		recipients = append(recipients, recipientsForLocalSender(r.Tracer(draft.Permanent), address)...)
	}
	return distinct(recipients)
}

// allLosersOf returns who loses the mail for an address, now or after an expiry.
func allLosersOf(effect api.Effect) []string {
	return distinct(effect.Now.Loses, permanentShift(effect).Loses)
}

// isNamed reports whether the change is meant for an address. A person's nickname is as good as their own address.
func (r *cautionReview) isNamed(address string) bool {
	if r.namedUsers[userOf(address)] || r.namedDomains[domainOf(address)] {
		return true
	}
	person := r.intent.Person
	return slices.Contains(r.intent.Diverted, person) && r.isNicknameOf(address, person)
}

// endsAddress reports whether nobody is left to get the mail for an address that the change is not meant for.
func (r *cautionReview) endsAddress(effect api.Effect) bool {
	ends := func(shift api.Shift) bool {
		return len(shift.Loses) > 0 && len(shift.Recipients) == 0 && !shift.Internal
	}
	return (ends(effect.Now) || ends(permanentShift(effect))) && !r.isNamed(effect.Address)
}

// losesMail reports whether somebody whom the change is not about loses the mail for an address that it is not meant for.
func (r *cautionReview) losesMail(effect api.Effect) bool {
	isUnexpected := func(loser string) bool {
		// The hop drops the extension of ann+news@, but keeps that of the colleague ann-marie@.
		return !r.expectedLosers[loser] && !r.expectedLosers[r.hop(r.before.Current, loser).Address]
	}
	return !r.isNamed(effect.Address) && slices.ContainsFunc(allLosersOf(effect), isUnexpected)
}

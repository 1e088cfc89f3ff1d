package describe

// This file says who would gain and who would lose mail by a change. The agent reports one effect for each address to which mail is sent.
// A reader wants to know what happens to each person, so a sentence starts with the recipients, at whom the mail finally arrives:
//
//	erin@example.com would get the mail for abuse@example.com and info@example.com (also in example.net).
//	alice@example.com would no longer get the mail for info@example.com.
//
// The steps are:
//
//  1. Set the twins aside. A "twin" is an address whose mail changes just as for the same name in another domain, such as info@example.net
//     above. A sentence lists only the domains of the twins, because an alias domain would otherwise double each list.
//  2. Group the recipients who gain the same addresses for the same period, and write one sentence for each group.
//  3. Do the same for the recipients who lose mail.
//  4. Add warnings, such as "Nobody would get the mail for info@example.com."

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"postraft/cmd/internal/cli/screen"
	"postraft/dict/mailaddr"
	"postraft/dict/plural"
	"postraft/ops/api"
)

const (
	// maxNamed is how many recipients, and how many addresses, a sentence lists.
	maxNamed = 10

	// maxSentences is how many groups that gain mail, and how many that lose mail, get a sentence of their own.
	maxSentences = 10
)

// A period says for how long a recipient gains or loses mail. Its value ends the sentence.
type period string

const (
	permanently period = ""
	untilExpiry period = ", until a temporary entry expires"
	afterExpiry period = ", once a temporary entry has expired"
)

// A direction is either gaining or losing mail.
type direction struct {
	verb       string                   // such as "would get"
	mailVerb   string                   // for a sentence that starts with the mail, such as "would go to"
	recipients func(api.Shift) []string // returns the sorted recipients who gain, or who lose, the mail for one address
}

// A recipientGroup has the recipients who gain, or who lose, the mail for the same addresses for the same period.
type recipientGroup struct {
	recipients []string
	effects    []api.Effect // one for each address
	period     period
}

// twinDomains has the domains of the twins of each address. In the example above, it maps "info@example.com" to "example.net".
type twinDomains map[string][]string

// Effects returns the sentences about the effects of a planned change. It returns none if no mail is known to go elsewhere.
func Effects(effects []api.Effect) []string {
	originals, twins := separateTwins(effects)
	gaining := direction{
		verb:       "would get",
		mailVerb:   "would go to",
		recipients: func(shift api.Shift) []string { return shift.Gains },
	}
	losing := direction{
		verb:       "would no longer get",
		mailVerb:   "would no longer go to",
		recipients: func(shift api.Shift) []string { return shift.Loses },
	}
	return slices.Concat(
		describeGroups(groupRecipients(originals, gaining), gaining, twins),
		describeGroups(groupRecipients(originals, losing), losing, twins),
		warningsAbout(originals, twins))
}

// separateTwins returns the effects that are not about twins, and the domains of the twins.
func separateTwins(effects []api.Effect) (originals []api.Effect, twins twinDomains) {
	twins = twinDomains{}
	for _, effect := range effects {
		if effect.SameAs == "" {
			originals = append(originals, effect)
		} else {
			twins[effect.SameAs] = append(twins[effect.SameAs], mailaddr.Domain(effect.Address))
		}
	}
	return originals, twins
}

// groupRecipients returns the groups that gain mail, or the groups that lose mail. The group with the most addresses comes first.
func groupRecipients(effects []api.Effect, gainOrLoss direction) []recipientGroup {
	var groups []recipientGroup
	for _, when := range []period{permanently, untilExpiry, afterExpiry} {
		effectsByRecipient := map[string][]api.Effect{}
		for _, effect := range effects {
			for _, recipient := range recipientsByPeriod(effect, gainOrLoss)[when] {
				effectsByRecipient[recipient] = append(effectsByRecipient[recipient], effect)
			}
		}
		groups = append(groups, groupByAddresses(effectsByRecipient, when)...)
	}
	slices.SortStableFunc(groups, func(a, b recipientGroup) int { return cmp.Compare(len(b.effects), len(a.effects)) })
	return groups
}

// recipientsByPeriod says for how long each recipient gains, or loses, the mail for one address. For example, if bob gains the mail now,
// but no longer once a holiday forward has expired, bob is listed under untilExpiry.
func recipientsByPeriod(effect api.Effect, gainOrLoss direction) map[period][]string {
	now := gainOrLoss.recipients(effect.Now)
	later := gainOrLoss.recipients(lastingShift(effect))
	onlyNow := without(now, later)
	return map[period][]string{
		permanently: without(now, onlyNow),
		untilExpiry: onlyNow,
		afterExpiry: without(later, now),
	}
}

// without returns the elements of list that are not in excluded, which must be sorted.
func without(list, excluded []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(element string) bool {
		_, isExcluded := slices.BinarySearch(excluded, element)
		return isExcluded
	})
}

// groupByAddresses puts recipients into one group if their effects are about the same addresses. The groups are sorted by their first
// recipient.
func groupByAddresses(effectsByRecipient map[string][]api.Effect, when period) []recipientGroup {
	var groups []recipientGroup
	groupIndexes := map[string]int{} // by the joined addresses of the group
	for _, recipient := range slices.Sorted(maps.Keys(effectsByRecipient)) {
		effects := effectsByRecipient[recipient]
		addresses := strings.Join(addressesOf(effects), "\n")
		i, exists := groupIndexes[addresses]
		if !exists {
			i = len(groups)
			groupIndexes[addresses] = i
			groups = append(groups, recipientGroup{effects: effects, period: when})
		}
		groups[i].recipients = append(groups[i].recipients, recipient)
	}
	return groups
}

// describeGroups returns a sentence for each of the first maxSentences groups, and one that counts the recipients of the other groups.
func describeGroups(groups []recipientGroup, gainOrLoss direction, twins twinDomains) []string {
	shown := min(len(groups), maxSentences)
	var sentences []string
	for _, group := range groups[:shown] {
		sentences = append(sentences, describeGroup(group, gainOrLoss, twins))
	}

	omitted := map[string]bool{}
	for _, group := range groups[shown:] {
		for _, recipient := range group.recipients {
			omitted[recipient] = true
		}
	}
	if len(omitted) > 0 {
		others := plural.Count(len(omitted), "more recipient ", "more recipients ")
		sentences = append(sentences, others+gainOrLoss.verb+" some mail; --json lists them.")
	}
	return sentences
}

// describeGroup returns a sentence such as "erin@example.com would get the mail for info@example.com."
func describeGroup(group recipientGroup, gainOrLoss direction, twins twinDomains) string {
	recipients := nameRecipients(group.recipients)
	mail := nameMail(group.effects, twins)
	if slices.ContainsFunc(group.recipients, func(recipient string) bool { return strings.HasPrefix(recipient, "@") }) {
		// "The same name" only makes sense after the address that it refers to.
		return "The " + strings.TrimPrefix(mail, "the ") + " " + gainOrLoss.mailVerb + " " + recipients + string(group.period) + "."
	}
	isOwnMail := len(group.recipients) == 1 && slices.Equal(group.recipients, addressesOf(group.effects))
	if isOwnMail {
		mail = "their own mail" + nameTwins(group.effects, twins)
	}
	return recipients + " " + gainOrLoss.verb + " " + mail + string(group.period) + "."
}

// warningsAbout returns the sentences about mail that would reach nobody, about blocked domains, and about effects that are unknown.
func warningsAbout(effects []api.Effect, twins twinDomains) []string {
	var undeliverable, unknown []api.Effect
	var blockedDomains []string
	for _, effect := range effects {
		switch {
		case effect.Caution == api.BlocksDomain:
			blockedDomains = append(blockedDomains, effect.Address)
		case effect.Unknown:
			unknown = append(unknown, effect)
		case losesLastRecipient(effect.Now):
			undeliverable = append(undeliverable, effect)
		}
	}

	var sentences []string
	if len(undeliverable) > 0 {
		sentences = append(sentences, "Nobody would get "+nameMail(undeliverable, twins)+".")
	}
	if len(blockedDomains) > 0 {
		noun := plural.Form(len(blockedDomains), "domain ", "domains ")
		sentences = append(sentences, "This would block the hosted "+noun+joinNames(blockedDomains)+".")
	}
	if len(unknown) > 0 {
		sentences = append(sentences, "It is not known who would get "+nameMail(unknown, twins)+", because a table cannot be read.")
	}
	return sentences
}

// losesLastRecipient reports whether mail that has reached somebody would reach nobody, not even if it comes from an internal sender.
func losesLastRecipient(shift api.Shift) bool {
	return len(shift.Loses) > 0 && len(shift.Recipients) == 0 && !shift.Internal
}

// nameMail returns a text such as "the mail for info@example.com (also in example.net)".
func nameMail(effects []api.Effect, twins twinDomains) string {
	return "the mail for " + nameAddresses(addressesOf(effects)) + nameTwins(effects, twins)
}

// nameTwins returns a text such as " (also in example.net)", or "" if none of the addresses has a twin.
func nameTwins(effects []api.Effect, twins twinDomains) string {
	var domains []string
	for _, effect := range effects {
		domains = append(domains, twins[effect.Address]...)
	}
	twinCount := len(domains)
	if twinCount == 0 {
		return ""
	}
	slices.Sort(domains)
	domains = slices.Compact(domains)
	eachAddressIsInEachDomain := twinCount >= len(effects)*len(domains)
	if eachAddressIsInEachDomain {
		return " (also in " + joinNames(domains) + ")"
	}
	return " (some also in " + joinNames(domains) + ")"
}

func addressesOf(effects []api.Effect) []string {
	var addresses []string
	for _, effect := range effects {
		addresses = append(addresses, effect.Address)
	}
	return addresses
}

// nameAddresses lists the addresses to which mail is sent. "@example.com" becomes "any unlisted address in example.com".
func nameAddresses(addresses []string) string {
	return joinNames(spellOutDomains(addresses, "any unlisted address in "))
}

// nameRecipients lists the addresses at which mail arrives. The target of an alias domain, such as "@example.com", becomes "the same name
// in example.com".
func nameRecipients(recipients []string) string {
	return joinNames(spellOutDomains(recipients, "the same name in "))
}

// spellOutDomains replaces the @ of each address of the form @DOMAIN with a phrase.
func spellOutDomains(addresses []string, phrase string) []string {
	names := slices.Clone(addresses)
	for i, address := range names {
		if domain, isDomain := strings.CutPrefix(address, "@"); isDomain {
			names[i] = phrase + domain
		}
	}
	return names
}

// joinNames joins names as in "a, b and c". After maxNamed names, it ends with a count, as in "and 15 more".
func joinNames(names []string) string {
	if len(names) > maxNamed {
		names = append(slices.Clone(names[:maxNamed]), screen.GroupDigits(len(names)-maxNamed)+" more")
	}
	last := len(names) - 1
	if last < 1 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:last], ", ") + " and " + names[last]
}

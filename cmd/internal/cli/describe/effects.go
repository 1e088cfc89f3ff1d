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
	"time"

	"postraft/cmd/internal/cli/screen"
	"postraft/dict/base/plural"
	"postraft/dict/mailaddr"
	"postraft/ops/api"
)

const (
	// maxNamed is how many recipients, and how many addresses, a sentence lists.
	maxNamed = 10

	// maxSentences is how many groups that gain mail, and how many that lose mail, get a sentence of their own.
	maxSentences = 10
)

// A period says for how long a recipient gains or loses mail. The zero value means permanently.
type period struct {
	words       string // the end of the sentence, such as ", until 11 Jan 08:00"
	beginsLater bool   // the period begins with an expiry
}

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

// A narrator words the effects of one preview.
type narrator struct {
	twins     twinDomains
	isPartial bool // not all addresses were traced, so each count is a lower bound
}

// Effects returns the sentences about the effects of a planned change. It returns none if no mail goes elsewhere. The dates are in the
// time zone of now.
func Effects(preview api.Preview, now time.Time) []string {
	originals, twins := separateTwins(preview.Effects)
	n := narrator{twins: twins, isPartial: preview.MoreEffects}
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
	sentences := slices.Concat(
		n.describeGroups(groupRecipients(originals, gaining, now), gaining),
		n.describeGroups(groupRecipients(originals, losing, now), losing),
		n.warningsAbout(originals))
	switch {
	case !n.isPartial:
		return sentences
	case len(sentences) == 0:
		return []string{"Not all addresses were traced, so it is not known whose mail would change."}
	default:
		return append(sentences, "Not all addresses were traced, so at least this mail would change, and possibly more.")
	}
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
func groupRecipients(effects []api.Effect, gainOrLoss direction, now time.Time) []recipientGroup {
	byPeriod := map[period]map[string][]api.Effect{} // The inner keys are the recipients.
	for _, effect := range effects {
		for when, recipients := range recipientsByPeriod(effect, gainOrLoss, now) {
			if byPeriod[when] == nil {
				byPeriod[when] = map[string][]api.Effect{}
			}
			for _, recipient := range recipients {
				byPeriod[when][recipient] = append(byPeriod[when][recipient], effect)
			}
		}
	}

	var groups []recipientGroup
	for _, when := range slices.SortedFunc(maps.Keys(byPeriod), comparePeriods) {
		groups = append(groups, groupByAddresses(byPeriod[when], when)...)
	}
	slices.SortStableFunc(groups, func(a, b recipientGroup) int { return cmp.Compare(len(b.effects), len(a.effects)) })
	return groups
}

// recipientsByPeriod says for how long each recipient gains, or loses, the mail for one address. For example, if bob gains the mail now,
// but no longer once a holiday forward has expired, bob is listed under the period until that expiry.
func recipientsByPeriod(effect api.Effect, gainOrLoss direction, now time.Time) map[period][]string {
	atOnce := gainOrLoss.recipients(effect.Now)
	later := gainOrLoss.recipients(effect.LastingShift())
	onlyAtOnce := without(atOnce, later)
	var permanently period
	untilExpiry, afterExpiry := periodsAround(effect.Expires, now)
	return map[period][]string{
		permanently: without(atOnce, onlyAtOnce),
		untilExpiry: onlyAtOnce,
		afterExpiry: without(later, atOnce),
	}
}

// periodsAround returns the periods before and after an expiry. expires is zero if its time is not known.
func periodsAround(expires, now time.Time) (until, after period) {
	until = period{words: ", until a temporary entry expires"}
	after = period{words: ", once a temporary entry has expired", beginsLater: true}
	if !expires.IsZero() {
		when := screen.FormatWhen(expires, now)
		until.words = ", until " + when
		after.words = ", from " + when
	}
	return until, after
}

// comparePeriods puts the permanent period first, and those that begin later last.
func comparePeriods(a, b period) int {
	switch {
	case a.beginsLater == b.beginsLater:
		return cmp.Compare(a.words, b.words)
	case a.beginsLater:
		return 1
	default:
		return -1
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
func (n narrator) describeGroups(groups []recipientGroup, gainOrLoss direction) []string {
	shown := min(len(groups), maxSentences)
	var sentences []string
	for _, group := range groups[:shown] {
		sentences = append(sentences, n.describeGroup(group, gainOrLoss))
	}

	omitted := map[string]bool{}
	for _, group := range groups[shown:] {
		for _, recipient := range group.recipients {
			omitted[recipient] = true
		}
	}
	if len(omitted) > 0 {
		others := plural.Count(len(omitted), "more recipient ", "more recipients ")
		if n.isPartial {
			others = "At least " + others
		}
		sentences = append(sentences, others+gainOrLoss.verb+" some mail; --json lists them.")
	}
	return sentences
}

// describeGroup returns a sentence such as "erin@example.com would get the mail for info@example.com."
func (n narrator) describeGroup(group recipientGroup, gainOrLoss direction) string {
	// The target of an alias domain, such as "@example.com", becomes "the same name in example.com".
	recipients := n.joinNames(spellOutDomains(group.recipients, "the same name in "))
	mail := n.nameMail(group.effects)
	if slices.ContainsFunc(group.recipients, func(recipient string) bool { return strings.HasPrefix(recipient, "@") }) {
		// "The same name" only makes sense after the address that it refers to.
		return "The " + strings.TrimPrefix(mail, "the ") + " " + gainOrLoss.mailVerb + " " + recipients + group.period.words + "."
	}
	isOwnMail := len(group.recipients) == 1 && slices.Equal(group.recipients, addressesOf(group.effects))
	if isOwnMail {
		mail = "their own mail" + n.nameTwins(group.effects)
	}
	return recipients + " " + gainOrLoss.verb + " " + mail + group.period.words + "."
}

// warningsAbout returns the sentences about mail that would reach nobody, about blocked domains, and about effects that are unknown.
func (n narrator) warningsAbout(effects []api.Effect) []string {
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
		sentences = append(sentences, "Nobody would get "+n.nameMail(undeliverable)+".")
	}
	if len(blockedDomains) > 0 {
		noun := plural.Form(len(blockedDomains), "domain ", "domains ")
		sentences = append(sentences, "This would block the hosted "+noun+n.joinNames(blockedDomains)+".")
	}
	if len(unknown) > 0 {
		sentences = append(sentences, "It is not known who would get "+n.nameMail(unknown)+", because a table cannot be read.")
	}
	return sentences
}

// losesLastRecipient reports whether mail that has reached somebody would reach nobody, not even if it comes from an internal sender.
func losesLastRecipient(shift api.Shift) bool {
	return len(shift.Loses) > 0 && len(shift.Recipients) == 0 && !shift.Internal
}

// nameMail returns a text such as "the mail for info@example.com (also in example.net)".
func (n narrator) nameMail(effects []api.Effect) string {
	return "the mail for " + n.nameAddresses(addressesOf(effects)) + n.nameTwins(effects)
}

// nameTwins returns a text such as " (also in example.net)", or "" if none of the addresses has a twin.
func (n narrator) nameTwins(effects []api.Effect) string {
	var domains []string
	for _, effect := range effects {
		domains = append(domains, n.twins[effect.Address]...)
	}
	twinCount := len(domains)
	if twinCount == 0 {
		return ""
	}
	slices.Sort(domains)
	domains = slices.Compact(domains)
	eachAddressIsInEachDomain := twinCount >= len(effects)*len(domains)
	if eachAddressIsInEachDomain {
		return " (also in " + n.joinNames(domains) + ")"
	}
	return " (some also in " + n.joinNames(domains) + ")"
}

func addressesOf(effects []api.Effect) []string {
	var addresses []string
	for _, effect := range effects {
		addresses = append(addresses, effect.Address)
	}
	return addresses
}

// nameAddresses lists the addresses to which mail is sent. "@example.com" becomes "any unlisted address in example.com".
func (n narrator) nameAddresses(addresses []string) string {
	return n.joinNames(spellOutDomains(addresses, "any unlisted address in "))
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
func (n narrator) joinNames(names []string) string {
	if len(names) > maxNamed {
		rest := screen.GroupDigits(len(names)-maxNamed) + " more"
		if n.isPartial {
			rest = "at least " + rest
		}
		names = append(slices.Clone(names[:maxNamed]), rest)
	}
	last := len(names) - 1
	if last < 1 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:last], ", ") + " and " + names[last]
}

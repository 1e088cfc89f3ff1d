package describe

// This file says who would gain and who would lose mail by a change. Package mailflow describes that for each address to which mail is
// sent. A reader wants to know what happens to each person, so a sentence starts with the recipients:
//
//	erin@example.com would get the mail for abuse@example.com and info@example.com (also in example.net).
//	alice@example.com would no longer get the mail for info@example.com.
//
// The steps are:
//
//  1. Group the recipients who gain the same addresses for the same period, and write one sentence for each group.
//  2. Do the same for the recipients who lose mail.
//  3. Add warnings, such as "Nobody would get the mail for info@example.com."

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"postraft/cmd/internal/cli/screen"
	"postraft/dict/base/plural"
	"postraft/ops/api"
	"postraft/ops/api/mailflow"
)

const (
	// maxNamed is how many recipients, and how many addresses, a sentence lists.
	maxNamed = 10

	// maxSentences is how many groups that gain mail, and how many that lose mail, get a sentence of their own.
	maxSentences = 10
)

// A period is a mailflow.Period with its date. The zero value means permanently.
type period struct {
	words       string // the end of the sentence, such as ", until 11 Jan 08:00"
	beginsLater bool   // the period begins with an expiry
}

// A recipientGroup has the recipients who gain, or who lose, the mail for the same addresses for the same period.
type recipientGroup struct {
	recipients []string
	addresses  []mailflow.Address
	period     period
}

// A narrator words the effects of one preview.
type narrator struct {
	isPartial bool // not all addresses were traced, so each count is a lower bound
}

// Effects returns the sentences about the effects of a planned change. It returns none if no mail goes elsewhere. The dates are in the
// time zone of now.
func Effects(preview api.Preview, now time.Time) []string {
	addresses := mailflow.Describe(preview.Effects)
	n := narrator{isPartial: preview.MoreEffects}
	sentences := slices.Concat(
		n.describeGroups(groupRecipients(addresses, mailflow.Gain, now), mailflow.Gain.PlannedVerb()),
		n.describeGroups(groupRecipients(addresses, mailflow.Loss, now), mailflow.Loss.PlannedVerb()),
		n.warningsAbout(addresses))
	switch {
	case !n.isPartial:
		return sentences
	case len(sentences) == 0:
		return []string{"Not all addresses were traced, so it is not known whose mail would change."}
	default:
		return append(sentences, "Not all addresses were traced, so at least this mail would change, and possibly more.")
	}
}

// groupRecipients returns the groups that gain mail, or the groups that lose mail. The group with the most addresses comes first.
func groupRecipients(addresses []mailflow.Address, direction mailflow.Direction, now time.Time) []recipientGroup {
	byPeriod := map[period]map[string][]mailflow.Address{} // The inner keys are the recipients.
	for _, address := range addresses {
		for span, recipients := range address.RecipientsByPeriod(direction) {
			when := datedPeriod(span, address.Expires, now)
			if byPeriod[when] == nil {
				byPeriod[when] = map[string][]mailflow.Address{}
			}
			for _, recipient := range recipients {
				byPeriod[when][recipient] = append(byPeriod[when][recipient], address)
			}
		}
	}

	var groups []recipientGroup
	for _, when := range slices.SortedFunc(maps.Keys(byPeriod), comparePeriods) {
		groups = append(groups, groupByAddresses(byPeriod[when], when)...)
	}
	slices.SortStableFunc(groups, func(a, b recipientGroup) int { return cmp.Compare(len(b.addresses), len(a.addresses)) })
	return groups
}

// datedPeriod words a period around an expiry. expires is zero if its time is not known.
func datedPeriod(span mailflow.Period, expires, now time.Time) period {
	switch {
	case span == mailflow.UntilExpiry && expires.IsZero():
		return period{words: ", until a temporary entry expires"}
	case span == mailflow.UntilExpiry:
		return period{words: ", until " + screen.FormatWhen(expires, now)}
	case span == mailflow.AfterExpiry && expires.IsZero():
		return period{words: ", once a temporary entry has expired", beginsLater: true}
	case span == mailflow.AfterExpiry:
		return period{words: ", from " + screen.FormatWhen(expires, now), beginsLater: true}
	default:
		return period{}
	}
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

// groupByAddresses puts recipients into one group if they have the same addresses. The groups are sorted by their first recipient.
func groupByAddresses(addressesByRecipient map[string][]mailflow.Address, when period) []recipientGroup {
	var groups []recipientGroup
	groupIndexes := map[string]int{} // by the joined addresses of the group
	for _, recipient := range slices.Sorted(maps.Keys(addressesByRecipient)) {
		addresses := addressesByRecipient[recipient]
		joined := strings.Join(addressNames(addresses), "\n")
		i, exists := groupIndexes[joined]
		if !exists {
			i = len(groups)
			groupIndexes[joined] = i
			groups = append(groups, recipientGroup{addresses: addresses, period: when})
		}
		groups[i].recipients = append(groups[i].recipients, recipient)
	}
	return groups
}

// describeGroups returns a sentence for each of the first maxSentences groups, and one that counts the recipients of the other groups.
func (n narrator) describeGroups(groups []recipientGroup, verb mailflow.Verb) []string {
	shown := min(len(groups), maxSentences)
	var sentences []string
	for _, group := range groups[:shown] {
		sentences = append(sentences, n.describeGroup(group, verb))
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
		sentences = append(sentences, others+verb.Get+" some mail; --json lists them.")
	}
	return sentences
}

// describeGroup returns a sentence such as "erin@example.com would get the mail for info@example.com."
func (n narrator) describeGroup(group recipientGroup, verb mailflow.Verb) string {
	recipients := n.joinNames(mailflow.RecipientNames(group.recipients))
	if slices.ContainsFunc(group.recipients, mailflow.IsWholeDomain) {
		// The words "the same name in example.com" only make sense after the address that they refer to.
		return "The mail for " + n.nameAddresses(group.addresses) + " " + verb.Goes + " to " + recipients + group.period.words + "."
	}
	mail := "the mail for " + n.nameAddresses(group.addresses)
	isOwnMail := len(group.recipients) == 1 && slices.Equal(group.recipients, addressNames(group.addresses))
	if isOwnMail {
		mail = "their own mail" + n.nameTwins(group.addresses)
	}
	return recipients + " " + verb.Get + " " + mail + group.period.words + "."
}

// warningsAbout returns the sentences about mail that would reach nobody, about blocked domains, and about effects that are unknown.
func (n narrator) warningsAbout(addresses []mailflow.Address) []string {
	var undeliverable, unknown []mailflow.Address
	var blockedDomains []string
	for _, address := range addresses {
		switch {
		case address.Caution == api.BlocksDomain:
			blockedDomains = append(blockedDomains, address.Address)
		case address.Unknown:
			unknown = append(unknown, address)
		case losesLastRecipient(address.Now):
			undeliverable = append(undeliverable, address)
		}
	}

	var sentences []string
	if len(undeliverable) > 0 {
		sentences = append(sentences, "Nobody would get the mail for "+n.nameAddresses(undeliverable)+".")
	}
	if len(blockedDomains) > 0 {
		noun := plural.Form(len(blockedDomains), "domain ", "domains ")
		sentences = append(sentences, "This would block the hosted "+noun+n.joinNames(blockedDomains)+".")
	}
	if len(unknown) > 0 {
		sentences = append(sentences, "It is not known who would get the mail for "+n.nameAddresses(unknown)+", because a table cannot be read.")
	}
	return sentences
}

// losesLastRecipient reports whether mail that has reached somebody would reach nobody, not even if it comes from an internal sender.
func losesLastRecipient(shift api.Shift) bool {
	return len(shift.Loses) > 0 && len(shift.Recipients) == 0 && !shift.Internal
}

// nameAddresses returns a text such as "info@example.com (also in example.net)".
func (n narrator) nameAddresses(addresses []mailflow.Address) string {
	return n.joinNames(addressNames(addresses)) + n.nameTwins(addresses)
}

// nameTwins returns a text such as " (also in example.net)", or "" if none of the addresses has a twin.
func (n narrator) nameTwins(addresses []mailflow.Address) string {
	var domains []string
	for _, address := range addresses {
		domains = append(domains, address.TwinDomains...)
	}
	twinCount := len(domains)
	if twinCount == 0 {
		return ""
	}
	slices.Sort(domains)
	domains = slices.Compact(domains)
	eachAddressIsInEachDomain := twinCount >= len(addresses)*len(domains)
	if eachAddressIsInEachDomain {
		return " (also in " + n.joinNames(domains) + ")"
	}
	return " (some also in " + n.joinNames(domains) + ")"
}

func addressNames(addresses []mailflow.Address) []string {
	var names []string
	for _, address := range addresses {
		names = append(names, mailflow.AddressName(address.Address))
	}
	return names
}

// joinNames joins names as in "a, b and c". After maxNamed names, it ends with a count, as in "and 15 more".
func (n narrator) joinNames(names []string) string {
	return mailflow.JoinNames(names, maxNamed, func(count int) string {
		if n.isPartial {
			return "at least " + screen.GroupDigits(count)
		}
		return screen.GroupDigits(count)
	})
}

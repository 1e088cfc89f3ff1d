package describe

// This file says who would gain and who would lose mail by a change. The agent reports one effect for each address. A reader wants to know
// what happens to each person, so the sentences here have the people as their subject, and list all addresses with the same effect:
//
//	erin@example.com would get the mail for abuse@example.com and info@example.com (also in example.net).
//	alice@example.com would no longer get the mail for info@example.com.
//
// A twin is an address whose mail changes in the same way as that for the same name in another domain, such as info@example.net above.
// A sentence names only the domains of the twins, because an alias domain would otherwise double each list.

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
	// maxNamed is how many recipients, and how many addresses, a sentence names.
	maxNamed = 10

	// maxSentences limits the sentences about those who gain mail, and those about the others.
	maxSentences = 10
)

// A period says for how long a recipient gains or loses mail. Its value ends the sentence.
type period string

const (
	permanently period = ""
	untilExpiry period = ", until a temporary entry expires"
	afterExpiry period = ", once a temporary entry has expired"
)

// A share is the mail that some recipients gain, or lose, for one period.
type share struct {
	recipients []string
	effects    []api.Effect // one for each address
	when       period
}

// Effects returns the sentences about the effects of a planned change. It returns none if no mail is known to go elsewhere.
func Effects(effects []api.Effect) []string {
	twins := map[string][]string{} // the domains in which an address has twins
	var originals []api.Effect
	for _, effect := range effects {
		if effect.SameAs == "" {
			originals = append(originals, effect)
		} else {
			twins[effect.SameAs] = append(twins[effect.SameAs], mailaddr.Domain(effect.Address))
		}
	}
	gains := sharesOf(originals, func(shift api.Shift) []string { return shift.Gains })
	losses := sharesOf(originals, func(shift api.Shift) []string { return shift.Loses })
	return slices.Concat(
		describeShares(gains, "would get", twins),
		describeShares(losses, "would no longer get", twins),
		remarksOn(originals, twins))
}

// sharesOf returns the shares of those whom side selects, who either gain or lose mail. The share with the most addresses comes first.
func sharesOf(effects []api.Effect, side func(api.Shift) []string) []share {
	var shares []share
	for _, when := range []period{permanently, untilExpiry, afterExpiry} {
		byRecipient := map[string][]api.Effect{}
		for _, effect := range effects {
			for _, recipient := range recipientsDuring(when, effect, side) {
				byRecipient[recipient] = append(byRecipient[recipient], effect)
			}
		}

		positions := map[string]int{} // in shares, by the list of addresses
		for _, recipient := range slices.Sorted(maps.Keys(byRecipient)) {
			addresses := strings.Join(addressesOf(byRecipient[recipient]), "\n")
			position, exists := positions[addresses]
			if !exists {
				position = len(shares)
				positions[addresses] = position
				shares = append(shares, share{effects: byRecipient[recipient], when: when})
			}
			shares[position].recipients = append(shares[position].recipients, recipient)
		}
	}
	slices.SortStableFunc(shares, func(a, b share) int { return cmp.Compare(len(b.effects), len(a.effects)) })
	return shares
}

// recipientsDuring returns the recipients on one side of an effect who are there for exactly one period.
func recipientsDuring(when period, effect api.Effect, side func(api.Shift) []string) []string {
	now := side(effect.Now)
	later := now
	if effect.AfterExpiry != nil {
		later = side(*effect.AfterExpiry)
	}
	switch when {
	case untilExpiry:
		return without(now, later)
	case afterExpiry:
		return without(later, now)
	default:
		return without(now, without(now, later))
	}
}

// without returns the elements of a list that a sorted list lacks.
func without(list, sorted []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(element string) bool {
		_, isFound := slices.BinarySearch(sorted, element)
		return isFound
	})
}

// describeShares returns a sentence for each of the first shares, and one that counts the recipients of the others.
func describeShares(shares []share, verb string, twins map[string][]string) []string {
	var sentences []string
	unnamed := map[string]bool{}
	for i, s := range shares {
		if i < maxSentences {
			mail := nameMail(s.effects, twins)
			if len(s.recipients) == 1 && slices.Equal(s.recipients, addressesOf(s.effects)) {
				mail = "their own mail" + nameTwins(s.effects, twins)
			}
			sentences = append(sentences, nameRecipients(s.recipients)+" "+verb+" "+mail+string(s.when)+".")
			continue
		}
		for _, recipient := range s.recipients {
			unnamed[recipient] = true
		}
	}
	if len(unnamed) > 0 {
		sentences = append(sentences, plural.Count(len(unnamed), "more recipient ", "more recipients ")+verb+" some mail; --json lists them.")
	}
	return sentences
}

// remarksOn returns the sentences about the addresses that would reach nobody, or that need a caution for another reason.
func remarksOn(effects []api.Effect, twins map[string][]string) []string {
	var ending, unknown []api.Effect
	var blocked []string
	for _, effect := range effects {
		switch {
		case effect.Caution == api.BlocksDomain:
			blocked = append(blocked, effect.Address)
		case effect.Unknown:
			unknown = append(unknown, effect)
		case len(effect.Now.Loses) > 0 && len(effect.Now.Recipients) == 0 && !effect.Now.Internal:
			ending = append(ending, effect)
		}
	}

	var sentences []string
	if len(ending) > 0 {
		sentences = append(sentences, "Nobody would get "+nameMail(ending, twins)+".")
	}
	if len(blocked) > 0 {
		sentences = append(sentences, "This would block the hosted "+plural.Form(len(blocked), "domain ", "domains ")+joinFirst(blocked)+".")
	}
	if len(unknown) > 0 {
		sentences = append(sentences, "It is not known who would get "+nameMail(unknown, twins)+", because a table cannot be read.")
	}
	return sentences
}

// nameMail returns a text such as "the mail for info@example.com (also in example.net)".
func nameMail(effects []api.Effect, twins map[string][]string) string {
	return "the mail for " + nameAddresses(addressesOf(effects)) + nameTwins(effects, twins)
}

// nameTwins returns the remark that follows some addresses if they have twins, and otherwise "".
func nameTwins(effects []api.Effect, twins map[string][]string) string {
	var domains []string
	for _, effect := range effects {
		domains = append(domains, twins[effect.Address]...)
	}
	twinCount := len(domains)
	slices.Sort(domains)
	domains = slices.Compact(domains)
	switch {
	case twinCount == 0:
		return ""
	case twinCount < len(effects)*len(domains):
		return " (some also in " + joinFirst(domains) + ")"
	default:
		return " (also in " + joinFirst(domains) + ")"
	}
}

func addressesOf(effects []api.Effect) []string {
	var addresses []string
	for _, effect := range effects {
		addresses = append(addresses, effect.Address)
	}
	return addresses
}

// nameAddresses lists the addresses to which mail is sent. @DOMAIN stands for those that have no entry of their own.
func nameAddresses(addresses []string) string {
	return joinFirst(spellOutDomains(addresses, "any unlisted address in "))
}

// nameRecipients lists the addresses at which mail arrives, as the start of a sentence. @DOMAIN is where an alias domain leads.
func nameRecipients(recipients []string) string {
	names := spellOutDomains(recipients, "the same name in ")
	if domain, isDomain := strings.CutPrefix(recipients[0], "@"); isDomain {
		names[0] = "The same name in " + domain
	}
	return joinFirst(names)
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

// joinFirst joins names as in "a, b and c". It counts those beyond maxNamed.
func joinFirst(names []string) string {
	if len(names) > maxNamed {
		names = append(slices.Clone(names[:maxNamed]), screen.GroupDigits(len(names)-maxNamed)+" more")
	}
	last := len(names) - 1
	if last < 1 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:last], ", ") + " and " + names[last]
}

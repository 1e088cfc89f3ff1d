package wording

import (
	"maps"
	"slices"
	"strings"
	"time"

	"postraft/ops/api"
	"postraft/ops/api/mailflow"
)

// A preview opens with at most two sentences, which say who gains mail and who loses it. For a departure with a successor:
//
//	tom@example.com would get the mail for anna@example.com until 8 Jan 2030.
//	anna@example.com would no longer get the mail for 8 addresses.

// maxNamedInSummary is how many recipients, and how many addresses, such a sentence names. It counts larger numbers.
const maxNamedInSummary = 2

// Expiries has the time at which the temporary entries on the way of a message end, by the address of its effect.
type Expiries map[string]time.Time

// periodWords returns the end of a sentence, such as " until 8 Jan 2030". The expiry is zero if there is no single one.
func periodWords(period mailflow.Period, expiry time.Time) string {
	switch {
	case period == mailflow.UntilExpiry && expiry.IsZero():
		return " for a time"
	case period == mailflow.UntilExpiry:
		return " until " + Day(expiry)
	case period == mailflow.AfterExpiry && expiry.IsZero():
		return " later"
	case period == mailflow.AfterExpiry:
		return " after " + Day(expiry)
	default:
		return ""
	}
}

// Summary says who would gain and who would lose mail. It is empty if nobody is known to.
func Summary(effects []api.Effect, expiries Expiries) string {
	gains := summarize(effects, expiries, mailflow.Gain, mailflow.Gain.PlannedVerb())
	losses := summarize(effects, expiries, mailflow.Loss, mailflow.Loss.PlannedVerb())
	return strings.TrimSpace(gains + " " + losses)
}

// PastSummary is Summary for a change that has been made.
func PastSummary(effects []api.Effect, expiries Expiries) string {
	gains := summarize(effects, expiries, mailflow.Gain, mailflow.Gain.PastVerb())
	losses := summarize(effects, expiries, mailflow.Loss, mailflow.Loss.PastVerb())
	return strings.TrimSpace(gains + " " + losses)
}

// summarize returns the sentence about the gains, or about the losses. It is empty if there are none.
func summarize(effects []api.Effect, expiries Expiries, direction mailflow.Direction, verb mailflow.Verb) string {
	if sentence := summarizeAliasDomain(effects, direction, verb); sentence != "" {
		return sentence
	}
	return summarizeRecipients(withoutMappings(mailflow.Describe(effects), direction), expiries, direction, verb)
}

// summarizeAliasDomain returns the sentence about a change that only starts or ends the mapping of one domain to another, or "".
// Its effects are mere samples.
func summarizeAliasDomain(effects []api.Effect, direction mailflow.Direction, verb mailflow.Verb) string {
	for _, mapping := range effects {
		targets := direction.Recipients(mapping.Now)
		if !mailflow.IsWholeDomain(mapping.Address) || len(targets) != 1 || !mailflow.IsWholeDomain(targets[0]) {
			continue
		}
		isElsewhere := func(effect api.Effect) bool { return !strings.HasSuffix(effect.Address, mapping.Address) }
		if !slices.ContainsFunc(effects, isElsewhere) {
			return "Mail for " + Addressee(mapping) + " " + verb.Goes + " to " + recipients(targets) + "."
		}
	}
	return ""
}

// summarizeRecipients returns a sentence that starts with those who gain, or who lose, mail. It is empty if nobody does.
func summarizeRecipients(affected []mailflow.Address, expiries Expiries, direction mailflow.Direction, verb mailflow.Verb) string {
	var addresses []string
	counts := map[string]int{} // of those addresses, by recipient
	var periods []string
	for _, address := range affected {
		found := address.RecipientsByPeriod(direction)
		if len(found) == 0 {
			continue
		}
		addresses = append(addresses, mailflow.AddressName(address.Address))
		for when, recipients := range found {
			periods = append(periods, periodWords(when, expiries[address.Address]))
			for _, recipient := range recipients {
				counts[recipient]++
			}
		}
	}
	if len(addresses) == 0 {
		return ""
	}

	people := slices.Sorted(maps.Keys(counts))
	mail := "the mail for " + nameOrCount(addresses, "addresses")
	if slices.ContainsFunc(people, func(recipient string) bool { return counts[recipient] < len(addresses) }) {
		mail = "some of " + mail
	} else if slices.Equal(people, addresses) {
		mail = "their own mail"
	}
	if len(slices.Compact(periods)) == 1 {
		mail += periods[0]
	}

	predicate := verb.Get
	if len(people) == 1 {
		predicate = verb.Gets
	}
	sentence := nameOrCount(mailflow.RecipientNames(people), "recipients") + " " + predicate + " " + mail
	if mailflow.IsWholeDomain(people[0]) {
		return Sentence(sentence)
	}
	return sentence + "." // It starts with an address, which keeps its case.
}

// withoutMappings leaves out the addresses whose recipient is "the same name in" a domain, unless there are no others. A sentence must not
// list that among people.
func withoutMappings(addresses []mailflow.Address, direction mailflow.Direction) []mailflow.Address {
	aboutPeople := slices.DeleteFunc(slices.Clone(addresses), func(address mailflow.Address) bool {
		isMapping := slices.ContainsFunc(direction.Recipients(address.Now), mailflow.IsWholeDomain)
		return isMapping || len(address.RecipientsByPeriod(direction)) == 0
	})
	if len(aboutPeople) == 0 {
		return addresses
	}
	return aboutPeople
}

func nameOrCount(names []string, plural string) string {
	if len(names) > maxNamedInSummary {
		return Number(len(names)) + " " + plural
	}
	return mailflow.JoinNames(names, maxNamedInSummary, Number)
}

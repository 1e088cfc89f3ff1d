package wording

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"postraft/ops/api"
)

// A preview opens with at most two sentences, which say who gains mail and who loses it. For a departure with a successor:
//
//	tom@example.com would get the mail for anna@example.com until 8 Jan 2030.
//	anna@example.com would no longer get the mail for 8 addresses.

// maxNamedInSummary is how many recipients, and how many addresses, such a sentence names. It counts larger numbers.
const maxNamedInSummary = 2

// Expiries has the time at which the temporary entries on the way of a message end, by the address of its effect.
type Expiries map[string]time.Time

// A period says for how long a recipient gains or loses mail.
type period int

const (
	permanently period = iota
	untilExpiry
	afterExpiry
)

// words returns the end of a sentence, such as " until 8 Jan 2030". The expiry is zero if there is no single one.
func (p period) words(expiry time.Time) string {
	switch {
	case p == untilExpiry && expiry.IsZero():
		return " for a time"
	case p == untilExpiry:
		return " until " + Day(expiry)
	case p == afterExpiry && expiry.IsZero():
		return " later"
	case p == afterExpiry:
		return " after " + Day(expiry)
	default:
		return ""
	}
}

// A side selects those who gain or those who lose mail.
type side func(api.Shift) []string

func gainers(shift api.Shift) []string { return shift.Gains }
func losers(shift api.Shift) []string  { return shift.Loses }

// byPeriod returns the sorted recipients on one side of an effect.
func byPeriod(effect api.Effect, of side) map[period][]string {
	now := of(effect.Now)
	later := of(effect.LastingShift())
	found := map[period][]string{}
	for _, recipient := range now {
		when := untilExpiry
		if _, stays := slices.BinarySearch(later, recipient); stays {
			when = permanently
		}
		found[when] = append(found[when], recipient)
	}
	for _, recipient := range later {
		if _, isNow := slices.BinarySearch(now, recipient); !isNow {
			found[afterExpiry] = append(found[afterExpiry], recipient)
		}
	}
	return found
}

// Summary says who would gain and who would lose mail. It is empty if nobody is known to.
func Summary(effects []api.Effect, expiries Expiries) string {
	gains := cmp.Or(
		summarizeAliasDomain(effects, gainers, "would go"),
		summarize(effects, expiries, gainers, verb{one: "would get", many: "would get"}))
	losses := cmp.Or(
		summarizeAliasDomain(effects, losers, "would no longer go"),
		summarize(effects, expiries, losers, verb{one: "would no longer get", many: "would no longer get"}))
	return strings.TrimSpace(gains + " " + losses)
}

// PastSummary is Summary for a change that has been made.
func PastSummary(effects []api.Effect, expiries Expiries) string {
	gains := cmp.Or(
		summarizeAliasDomain(effects, gainers, "now goes"),
		summarize(effects, expiries, gainers, verb{one: "now gets", many: "now get"}))
	losses := cmp.Or(
		summarizeAliasDomain(effects, losers, "no longer goes"),
		summarize(effects, expiries, losers, verb{one: "no longer gets", many: "no longer get"}))
	return strings.TrimSpace(gains + " " + losses)
}

type verb struct {
	one  string
	many string
}

// summarizeAliasDomain returns the sentence about a change that only starts or ends the mapping of one domain to another, or "".
// Its effects are mere samples.
func summarizeAliasDomain(effects []api.Effect, of side, goes string) string {
	for _, mapping := range effects {
		targets := of(mapping.Now)
		if !strings.HasPrefix(mapping.Address, "@") || len(targets) != 1 || !strings.HasPrefix(targets[0], "@") {
			continue
		}
		isElsewhere := func(effect api.Effect) bool { return !strings.HasSuffix(effect.Address, mapping.Address) }
		if !slices.ContainsFunc(effects, isElsewhere) {
			return "Mail for " + Addressee(mapping) + " " + goes + " to " + recipients(targets) + "."
		}
	}
	return ""
}

// summarize returns the sentence about one side, or "".
func summarize(effects []api.Effect, expiries Expiries, of side, gets verb) string {
	var addresses []string
	counts := map[string]int{} // of those addresses, by recipient
	var periods []string
	for _, effect := range withoutMappings(effects, of) {
		found := byPeriod(effect, of)
		if effect.SameAs != "" || len(found) == 0 {
			continue
		}
		addresses = append(addresses, Addressee(effect))
		for when, recipients := range found {
			periods = append(periods, when.words(expiries[effect.Address]))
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

	predicate := gets.many
	if len(people) == 1 {
		predicate = gets.one
	}
	sentence := nameOrCount(recipientNames(people), "recipients") + " " + predicate + " " + mail
	if strings.HasPrefix(people[0], "@") {
		return Sentence(sentence)
	}
	return sentence + "." // It starts with an address, which keeps its case.
}

// withoutMappings leaves out the effects whose recipient is "the same name in" a domain, unless there are no others. A sentence must not
// list that among people.
func withoutMappings(effects []api.Effect, of side) []api.Effect {
	isDomain := func(recipient string) bool { return strings.HasPrefix(recipient, "@") }
	aboutPeople := slices.DeleteFunc(slices.Clone(effects), func(effect api.Effect) bool {
		return effect.SameAs != "" || len(byPeriod(effect, of)) == 0 || slices.ContainsFunc(of(effect.Now), isDomain)
	})
	if len(aboutPeople) == 0 {
		return effects
	}
	return aboutPeople
}

func nameOrCount(names []string, plural string) string {
	if len(names) > maxNamedInSummary {
		return Number(len(names)) + " " + plural
	}
	return firstOf(names, maxNamedInSummary)
}

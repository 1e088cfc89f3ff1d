package aliases

// This file finds the existing address that was probably meant by an unknown one.

import (
	"iter"
	"strings"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/check/internal/model"
	"postraft/ops/internal/support/spelling"
)

const (
	// maxSuggestions is for how many unknown addresses a similar one is sought.
	maxSuggestions = 100

	// maxComparedKeys is how many keys of a table are compared with an unknown address.
	maxComparedKeys = 5000
)

// suggestAddress returns the existing address that is closest to an unknown one, or "" if none is close. It never suggests
// the alias that names the unknown address, nor an entry that the caller may not see.
func (c *Checker) suggestAddress(unknown, alias string) string {
	c.suggestions++
	localPart, domain := model.SplitAddress(strings.ToLower(unknown))
	if c.suggestions > maxSuggestions || len(unknown) > spelling.MaxLength || domain == "" {
		return ""
	}
	localPart = c.screen.withoutExtension(localPart)
	address := localPart + "@" + domain

	best := ""
	bestDistance := spelling.Tolerance(localPart) + 1
	for _, name := range c.AddressTables() {
		for key := range similarKeys(c.After(name), localPart, domain) {
			distance := spelling.Distance(address, key, bestDistance)
			if strings.HasPrefix(key, localPart+"@") {
				distance = min(distance, spelling.Tolerance(localPart)) // The user exists, in another domain.
			}
			if distance < bestDistance && key != address && key != alias && model.IsOrdinaryAddress(key) && c.Site.CanSee(name, key) {
				best = key
				bestDistance = distance
			}
			if bestDistance == 1 && distance == 1 && spelling.Distance(address, best, 2) == 1 {
				return best
			}
		}
	}
	return best
}

// similarKeys yields the keys of a table that are worth comparing with an address. For a large table, those are the keys that
// differ by one typing error, and a few that begin in the same way.
func similarKeys(table *fsm.Table, localPart, domain string) iter.Seq[string] {
	return func(yield func(string) bool) {
		var start []byte
		remaining := maxComparedKeys
		if table.Len() > maxComparedKeys {
			for variant := range spelling.Variants(localPart) {
				key := variant + "@" + domain
				_, exists := table.Get([]byte(key))
				if exists && !yield(key) {
					return
				}
			}
			start = []byte(localPart[:len(localPart)*2/3])
			remaining /= 20
		}
		for key := range table.After(start) {
			remaining--
			if remaining < 0 || !yield(string(key)) {
				return
			}
		}
	}
}

// A correction replaces an unknown address with a similar one that exists.
type correction struct {
	mistake    string
	suggestion string
}

// corrections returns the corrections for the first of some faults of one kind.
func (c *Checker) corrections(cand *candidate, faults []fault) []correction {
	// The members of an unchanged alias were right until now, so they are not mistyped.
	if faults[0].kind != api.UnknownRecipient || cand.Origin == model.Unchanged {
		return nil
	}
	var found []correction
	for _, f := range faults[:min(len(faults), maxNamedAddresses)] {
		suggestion := c.suggestAddress(f.address, cand.Key)
		if suggestion != "" {
			found = append(found, correction{mistake: f.address, suggestion: suggestion})
		}
	}
	return found
}

// firstOfMember returns the first correction that applies to a list of members itself, or the zero value.
func firstOfMember(corrections []correction, members string) correction {
	for _, fix := range corrections {
		if namesAddress(members, fix.mistake) {
			return fix
		}
	}
	return correction{}
}

// hintForUnknown says what to do about unknown recipients.
func hintForUnknown(corrections []correction) string {
	if len(corrections) == 0 {
		return "add the address, or take it out of the aliases that name it"
	}
	var suggestions []string
	for _, fix := range corrections {
		suggestions = append(suggestions, fix.suggestion)
	}
	return "did you mean " + strings.Join(suggestions, " and ") + "?"
}

package aliases

// This file finds the existing address that was probably meant by an unknown one. If an alias names jhon@example.com, and only
// john@example.com has a mailbox, the hint becomes "did you mean john@example.com?". The distance between two addresses is the number of
// typing errors that turn one into the other.

import (
	"iter"
	"strings"

	"postraft/dict/base/spelling"
	"postraft/dict/mailaddr"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/check/internal/model"
)

const (
	// maxSuggestions is for how many unknown addresses a similar one is sought.
	maxSuggestions = 100

	// maxComparedKeys is how many keys of a table are compared with an unknown address.
	maxComparedKeys = 5000

	// maxNeighborKeys is how many keys of a larger table are compared, among those that begin like the address.
	maxNeighborKeys = 250
)

// suggestAddress returns the existing address that is closest to an unknown one, or "" if none is close. It never suggests
// the alias that names the unknown address, nor an entry that the caller may not see.
func (c *Checker) suggestAddress(unknown, alias string) string {
	c.suggestions++
	localPart, domain := mailaddr.Split(strings.ToLower(unknown))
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
			// Nothing beats a single typing error. The distance is measured again, because it may have been lowered above.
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
			// The scan starts at the first two thirds of the local part, which finds addresses that differ only near its end.
			start = []byte(localPart[:len(localPart)*2/3])
			remaining = maxNeighborKeys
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

// firstDirectCorrection returns the first correction whose mistake is written in members, and not in a nested alias. Only that can be
// applied to the entry. It returns the zero value if there is none.
func firstDirectCorrection(corrections []correction, members string) correction {
	for _, fix := range corrections {
		if namesAddress(members, fix.mistake) {
			return fix
		}
	}
	return correction{}
}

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

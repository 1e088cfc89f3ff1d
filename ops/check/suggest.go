package check

import (
	"iter"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/catalog"
)

const (
	// maxSuggestions is for how many unknown addresses a similar one is sought.
	maxSuggestions = 100

	// maxComparedKeys is how many keys of a table are compared with an unknown address.
	maxComparedKeys = 5000

	// maxComparedLength is the length in bytes beyond which a text is not taken for a typing error.
	maxComparedLength = 100

	typingAlphabet = "abcdefghijklmnopqrstuvwxyz0123456789.-_"
)

// suggestAddress returns the existing address that is closest to an unknown one, or "" if none is close. It never suggests
// the alias that names the unknown address, nor an entry that the caller may not see.
func (c *checker) suggestAddress(unknown, alias string) string {
	c.suggestions++
	localPart, domain := splitAddress(strings.ToLower(unknown))
	if c.suggestions > maxSuggestions || len(unknown) > maxComparedLength || domain == "" {
		return ""
	}
	localPart = c.screen.withoutExtension(localPart)
	address := localPart + "@" + domain

	best := ""
	bestDistance := tolerance(localPart) + 1
	for _, name := range c.addressTables() {
		for key := range similarKeys(c.after(name), localPart, domain) {
			distance := editDistance(address, key, bestDistance)
			if strings.HasPrefix(key, localPart+"@") {
				distance = min(distance, tolerance(localPart)) // The user exists, in another domain.
			}
			if distance < bestDistance && key != address && key != alias && isOrdinaryAddress(key) && c.found.site.canSee(name, key) {
				best = key
				bestDistance = distance
			}
			if bestDistance == 1 && distance == 1 && editDistance(address, best, 2) == 1 {
				return best
			}
		}
	}
	return best
}

// addressTables returns the tables whose keys are valid addresses, those of recipients first.
func (c *checker) addressTables() []string {
	var names []string
	for _, wanted := range []catalog.Role{catalog.Recipients, catalog.Aliases} {
		for _, name := range c.tableNames() {
			table := c.after(name)
			if hasRole(c.uses[name], wanted) && table != nil && !dict.IsPattern(table.Type) {
				names = append(names, name)
			}
		}
	}
	return names
}

// similarKeys yields the keys of a table that are worth comparing with an address. For a large table, those are the keys that
// differ by one typing error, and a few that begin in the same way.
func similarKeys(table *fsm.Table, localPart, domain string) iter.Seq[string] {
	return func(yield func(string) bool) {
		var start []byte
		remaining := maxComparedKeys
		if table.Len() > maxComparedKeys {
			for variant := range typingErrors(localPart) {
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

// typingErrors yields the words that result from swapping two adjacent characters of a word, or from dropping, adding or
// replacing one.
func typingErrors(word string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for i := range len(word) {
			if i > 0 && !yield(word[:i-1]+word[i:i+1]+word[i-1:i]+word[i+1:]) {
				return
			}
			if !yield(word[:i] + word[i+1:]) {
				return
			}
		}
		for i := range len(word) + 1 {
			for _, letter := range typingAlphabet {
				if !yield(word[:i] + string(letter) + word[i:]) {
					return
				}
				if i < len(word) && !yield(word[:i]+string(letter)+word[i+1:]) {
					return
				}
			}
		}
	}
}

// closestWord returns the word that differs least from a mistyped one, or "" if none is close. It ignores case.
func closestWord(mistyped string, words []string) string {
	best := ""
	bestDistance := tolerance(mistyped) + 1
	for _, word := range words {
		distance := editDistance(strings.ToLower(mistyped), strings.ToLower(word), bestDistance)
		if distance < bestDistance {
			best = word
			bestDistance = distance
		}
	}
	return best
}

// tolerance returns how many typing errors a word may have and still be recognized.
func tolerance(word string) int {
	const charactersPerError, most = 5, 3
	return min(1+len(word)/charactersPerError, most)
}

// editDistance returns the number of typing errors between two texts (their optimal string alignment distance), or limit
// if there are at least that many.
func editDistance(a, b string, limit int) int {
	if max(len(a)-len(b), len(b)-len(a)) >= limit || len(b) > maxComparedLength {
		return limit
	}

	// Only the last three rows of the matrix are kept.
	var rows [3][maxComparedLength + 1]int
	for j := range len(b) + 1 {
		rows[0][j] = j
	}
	for i := 1; i <= len(a); i++ {
		row := &rows[i%3]
		above := &rows[(i+2)%3]
		twoAbove := &rows[(i+1)%3]
		row[0] = i
		smallest := i
		for j := 1; j <= len(b); j++ {
			row[j] = min(above[j], row[j-1], above[j-1]) + 1
			if a[i-1] == b[j-1] {
				row[j] = above[j-1]
			} else if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], twoAbove[j-2]+1)
			}
			smallest = min(smallest, row[j])
		}
		if smallest >= limit {
			return limit
		}
	}
	return min(rows[len(a)%3][len(b)], limit)
}

// splitAddress splits an address at its last "@". The domain is empty if there is none.
func splitAddress(address string) (localPart, domain string) {
	at := strings.LastIndexByte(address, '@')
	if at < 0 {
		return address, ""
	}
	return address[:at], address[at+1:]
}

// A correction replaces an unknown address with a similar one that exists.
type correction struct {
	mistake    string
	suggestion string
}

// corrections returns the corrections for the first of some faults of one kind.
func (c *checker) corrections(cand *candidate, faults []fault) []correction {
	// The members of an unchanged alias were right until now, so they are not mistyped.
	if faults[0].kind != api.UnknownRecipient || cand.origin == unchanged {
		return nil
	}
	var found []correction
	for _, f := range faults[:min(len(faults), maxNamedAddresses)] {
		suggestion := c.suggestAddress(f.address, cand.key)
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

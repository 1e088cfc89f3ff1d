package copytable

import "strings"

// A stored copy without a Rule has neither words nor proofs. It answers a key from its own entry, or else from the most specific template,
// until a reader has filled its successor.

// Only a copy without a Rule has these entries.
const (
	delimitersKey   = "{delimiters}"
	wildcardsKey    = "{wildcards}"
	spellingsKey    = "{spellings}"     // the copy has an entry with similarPrefix for each spelling of its keys outside ASCII
	asciiDomainsKey = "{ascii-domains}" // see Rule.HasASCIIDomains
	similarPrefix   = "{similar}"
)

// lookUpWithoutRule is Lookup for a copy that has no Rule.
func (c *Copy) lookUpWithoutRule(text string) Answer {
	if stored := c.text(text); stored != "" {
		return Decode(stored)
	}
	rule := Rule{Delimiters: c.text(delimitersKey), Wildcards: c.text(wildcardsKey), HasASCIIDomains: c.text(asciiDomainsKey) != ""}
	key := Split(text, rule.Delimiters)
	if c.text(incompleteKey) != "" || !rule.isRegular(key) {
		return Answer{}
	}
	if strings.Contains(text, "ß") {
		return Answer{} // Such a copy has only the keys with ss in its place, so the server may have a row for this one.
	}
	answer := c.mostSpecific(key)
	answer.Value = key.Fill(answer.Value)
	return answer
}

// mostSpecific returns the entry of the most specific template that covers a key. If one entry is more specific in the local part and
// another in the domain, as with postmaster@{domain} and {user}@example.com, the server may combine them, so the answer is unknown.
func (c *Copy) mostSpecific(key Key) Answer {
	var forAnyDomain string
	for form := range key.localForms {
		forDomain := c.getOrSimilar(form.String())
		switch {
		case forDomain != "" && forAnyDomain != "":
			return Answer{}
		case forDomain != "":
			return Decode(forDomain)
		case forAnyDomain == "" && key.Domain != "":
			forAnyDomain = c.getOrSimilar(form.LocalPart() + key.At + AnyDomain)
		}
	}
	return Decode(forAnyDomain)
}

// getOrSimilar is Copy.text, but returns the value for an unknown answer if only a key with the same spelling has an entry.
func (c *Copy) getOrSimilar(key string) string {
	if stored := c.text(key); stored != "" || !strings.ContainsFunc(key, isOutsideASCII) {
		return stored
	}
	if knowsSpellings := c.text(spellingsKey) != ""; !knowsSpellings {
		return unknownValue
	}
	for _, spelling := range Spellings(key) {
		if c.text(spelling) != "" || c.text(similarPrefix+spelling) != "" {
			return unknownValue
		}
	}
	return ""
}

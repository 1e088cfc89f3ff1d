package copytable

import "strings"

// This file keeps a copy from guessing the answer for a key outside ASCII.
//
// A copy answers a key that it does not store from a template, an entry such as {user}@example.com that stands for all unknown users. But
// a server that ignores accents finds the row of søren for the key sören. So no template answers for a key that is similar to a stored
// one, which means that the two share one of their Spellings. To find those quickly, each stored key outside ASCII has a further entry:
//
//	søren@example.com            OK s@example.net
//	{similar}soren@example.com   RETRY
//
// Here sören@example.com has no answer, whereas jörg@example.com gets that of the template. The ASCII key soren@example.com needs no such
// care, because the server is asked for the ASCII spellings of all its names when the copy is filled.

const (
	similarPrefix = "{similar}"

	// spellingsKey marks a copy that has those entries. In any other, no template answers for a key outside ASCII.
	spellingsKey = "{spellings}"

	// asciiDomainsKey marks a copy whose server may refuse a domain outside ASCII.
	asciiDomainsKey = "{ascii-domains}"
)

// NewEntries returns the entries of an empty copy, which the caller must fill only through Store.
func NewEntries() map[string]string {
	return map[string]string{spellingsKey: "yes"}
}

// LimitToASCIIDomains marks the entries of a copy, so that its templates answer only for ASCII domains.
func LimitToASCIIDomains(entries map[string]string) {
	entries[asciiDomainsKey] = "yes"
}

func (c Copy) coversDomain(domain string) bool {
	return !strings.ContainsFunc(domain, isOutsideASCII) || c.Get(asciiDomainsKey) == ""
}

// Store adds the answer for a key or template to the entries of a copy, and withholds the answers for similar keys.
func Store(entries map[string]string, key string, answer Answer) {
	entries[key] = answer.Encode()
	for _, spelling := range Spellings(key) {
		entries[similarPrefix+spelling] = UnknownValue
	}
}

// getOrSimilar is Copy.Get, but returns the value for an unknown answer if only a similar key has an entry.
func (c Copy) getOrSimilar(key string) string {
	if stored := c.Get(key); stored != "" {
		return stored
	}
	for _, spelling := range Spellings(key) {
		if c.Get(spellingsKey) == "" || c.Get(spelling) != "" || c.Get(similarPrefix+spelling) != "" {
			return UnknownValue
		}
	}
	return ""
}

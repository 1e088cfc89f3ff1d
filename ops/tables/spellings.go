package tables

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/tables/textsearch"
)

// Only Postfix's configuration tells that erin and erin@old.example mean erin@example.com, and this package does not know it. So the
// caller of a replacement supplies those spellings, and this file helps to find them. It also reports the ones that stay in place.

// Spellings has the folded texts by which entries name one recipient, by table and key.
type Spellings map[string]map[string][]string

// Add records texts for an entry.
func (s Spellings) Add(table, key string, texts ...string) {
	if s[table] == nil {
		s[table] = map[string][]string{}
	}
	s[table][key] = append(s[table][key], texts...)
}

// A runFilter tells packed.Table.Search whether to read a run: a group of adjacent entries that are stored together. All keys of the run
// begin with prefix and end with suffix, and rest contains its values. A nil filter selects all runs.
type runFilter func(prefix, suffix, rest []byte) bool

// filterFor selects the runs of a table that may name an address, in any of its spellings.
func (s Spellings) filterFor(table, address string) runFilter {
	mayHaveAddress := textsearch.AddressRunFilter(address)
	if mayHaveAddress == nil {
		return nil
	}
	// A spelling need not contain the address, so its run is recognized by the key of its entry. If any of the sorted keys begins with a
	// prefix, then so does the first key that is not less than that prefix.
	keys := slices.Sorted(maps.Keys(s[table]))
	return func(prefix, suffix, rest []byte) bool {
		next, _ := slices.BinarySearch(keys, string(prefix))
		mayHaveKey := next < len(keys) && strings.HasPrefix(keys[next], string(prefix))
		return mayHaveKey || mayHaveAddress(prefix, suffix, rest)
	}
}

// leftSpellings collects the values of one table that still name the old recipient after a replacement.
type leftSpellings struct {
	count    int
	examples []string // up to maxNamedAliases
}

// add records a value if it has one of the spellings of its entry, or the old address with an extension.
func (l *leftSpellings) add(key []byte, list string, request Replacement, spellings []string) {
	if len(spellings) == 0 && !dict.HasExtended(list, request.Old) {
		return
	}
	replacement := dict.BareRecipients(request.New)
	for _, recipient := range dict.BareRecipients(list) {
		isOld := slices.Contains(spellings, recipient) || dict.HasExtended(recipient, request.Old)
		if !isOld || slices.Contains(replacement, recipient) {
			continue
		}
		l.count++
		if len(l.examples) < maxNamedAliases {
			l.examples = append(l.examples, fmt.Sprintf("%q has %q", key, recipient))
		}
		return
	}
}

// describe returns the text for Skipped.Why.
func (l *leftSpellings) describe() string {
	examples := strings.Join(l.examples, ", ")
	if more := l.count - len(l.examples); more > 0 {
		examples += fmt.Sprintf(", and %d more", more)
	}
	return "the address is spelled differently or has an extension, so replace it separately: " + examples
}

package observe

import (
	"cmp"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
)

// A value can name a table directly, or assemble the name from other parameters, as in ${indexed}transport. A migration must replace
// the table in the value that spells it out, and nowhere else. This file finds those spots, which are called mentions.

// RaftPrefix is what main.cf has before the name of a raft table.
const RaftPrefix = "proxy:" + dict.RaftType + ":"

// Expand replaces the plain references to parameters in a text. If the text has another kind of expression, which a
// rewritten value would lose, ok is false and the text is unchanged.
func (s *Settings) Expand(text string) (expanded string, ok bool) {
	expansion, err := maincf.ExpandValue(text, func(name string) (string, bool) {
		// The value has been expanded already, so a "$" in it is literal.
		return cmp.Or(strings.ReplaceAll(s.Value(name), "$", "$$"), s.Unused[name]), true
	})
	if err != nil || expansion.Computed {
		return text, false
	}
	return expansion.Text, true
}

// Mentions returns the tables that can be replaced in the value of a place.
func (s *Settings) Mentions(place *Place) []*maincf.Mention {
	return maincf.Expander(func(word string) string {
		if name, ok := maincf.OnlyReference(dict.TrimProxy(word)); ok && !s.NameParts[name] {
			return word // the table is replaced in that parameter
		}
		if expanded, ok := s.Expand(word); ok {
			return expanded
		}
		return word
	}).Mentions(place.Raw)
}

// findNameParts sets NameParts. A value such as hash:/etc/postfix/ looks like a table, but replacing it would spoil other names.
func (s *Settings) findNameParts() {
	parts := map[string]bool{}
	for _, place := range s.Places {
		for _, mention := range s.Mentions(place) {
			hasInlineEntries := strings.Contains(mention.Text, ":{")
			if mention.Leaf && !hasInlineEntries {
				s.collectReferences(place.Raw[mention.From:mention.To], parts)
			}
		}
	}
	s.NameParts = parts
}

// collectReferences adds to names the parameters to which a text refers, directly or through other parameters.
func (s *Settings) collectReferences(text string, names map[string]bool) {
	for _, name := range maincf.References(text) {
		if names[name] {
			continue
		}
		names[name] = true
		if !IsListOfUnusedTables(name) {
			s.collectReferences(s.rawValue(name), names)
		}
	}
}

// Referrers returns, for each parameter, the places that read its tables by referring to it, directly or through other parameters.
func (s *Settings) Referrers() map[string][]*Place {
	referrers := map[string][]*Place{}
	for _, place := range s.Places {
		if IsListOfUnusedTables(place.Param) {
			continue
		}
		names := map[string]bool{}
		s.collectReferences(place.Raw, names)
		for name := range names {
			referrers[name] = append(referrers[name], place)
		}
	}
	return referrers
}

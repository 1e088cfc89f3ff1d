package adopt

import (
	"cmp"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
)

// expand replaces the plain references to parameters in a text. If the text has another kind of expression, which a
// rewritten value would lose, ok is false and the text is unchanged.
func (s *Settings) expand(text string) (expanded string, ok bool) {
	expansion, err := maincf.ExpandValue(text, func(name string) (string, bool) {
		// postconf(1) has expanded the value already, so a "$" in it is literal.
		return cmp.Or(strings.ReplaceAll(s.Value(name), "$", "$$"), s.unused[name]), true
	})
	if err != nil || expansion.Computed {
		return text, false
	}
	return expansion.Text, true
}

// mentions returns the tables that can be replaced in the value of a place.
func (s *Settings) mentions(place *Place) []*maincf.Mention {
	return maincf.Expander(func(word string) string {
		if name, ok := maincf.OnlyReference(dict.TrimProxy(word)); ok && !s.nameParts[name] {
			return word // the table is replaced in that parameter
		}
		if expanded, ok := s.expand(word); ok {
			return expanded
		}
		return word
	}).Mentions(place.raw)
}

// findNameParts sets nameParts. A value such as hash:/etc/postfix/ looks like a table, but replacing it would spoil other names.
func (s *Settings) findNameParts() {
	parts := map[string]bool{}
	var add func(text string)
	add = func(text string) {
		for _, name := range maincf.References(text) {
			if !parts[name] {
				parts[name] = true
				add(s.rawValue(name))
			}
		}
	}
	for _, place := range s.places {
		for _, m := range s.mentions(place) {
			if m.Leaf && !strings.Contains(m.Text, ":{") { // braces hold entries, not a name
				add(place.raw[m.From:m.To])
			}
		}
	}
	s.nameParts = parts
}

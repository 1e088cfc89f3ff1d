package observe

import (
	"cmp"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/postfix/stamp"
)

// A migration must replace the name of a table in the value that spells it out, and nowhere else. This file finds the words that name
// tables. In this example, only the last two lines have one:
//
//	indexed = hash:/etc/postfix/             a name part: it looks like a table, but is only the start of one
//	relay_domains = $domains                 a referrer: its table is replaced in "domains"
//	domains = hash:/etc/postfix/domains
//	transport_maps = ${indexed}transport

// RaftPrefix is what main.cf has before the name of a raft table.
const RaftPrefix = "proxy:" + dict.RaftType + ":"

// Expand replaces each $name in a text by the value of that parameter. If the text has a condition, such as ${stress?a}, ok is false and
// the text is returned unchanged. Writing its present result back to main.cf would lose the condition.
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

// TableWords returns the words in the value of a parameter that name tables, and that can be replaced. The restart stamp is no table of
// the site.
func (s *Settings) TableWords(parameter *Parameter) []*maincf.TableWord {
	if parameter.Name == stamp.RestartClass {
		return nil
	}
	return s.tableWordsGiven(parameter, s.NameParts)
}

// tableWordsGiven is TableWords, given the parameters that are name parts. A word is expanded to see whether it is a
// table, unless it only refers to another parameter, whose value then has the word to replace.
func (s *Settings) tableWordsGiven(parameter *Parameter, nameParts map[string]bool) []*maincf.TableWord {
	var expandWord maincf.Expander = func(word string) string {
		param, isOnlyReference := maincf.OnlyReference(dict.TrimProxy(word))
		if isOnlyReference && !nameParts[param] {
			return word
		}
		expanded, _ := s.Expand(word) // A word with a condition stays as it is.
		return expanded
	}
	return expandWord.TableWords(parameter.Raw)
}

// findNameParts sets NameParts to the parameters that occur inside the name of a table. Their values must not be replaced, because that
// would corrupt each name that is built from them.
func (s *Settings) findNameParts() {
	parts := map[string]bool{}
	for _, parameter := range s.Parameters {
		for _, word := range s.tableWordsGiven(parameter, nil) {
			// A $name inside a table such as pipemap:{...} or inline:{...} is a member or an entry, and no part of a name.
			isSimpleTable := word.Leaf && !strings.Contains(word.Text, ":{")
			if isSimpleTable {
				s.collectReferences(parameter.Raw[word.From:word.To], parts)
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
		if !OnlyListsTables(name) {
			s.collectReferences(s.Parameter(name).Raw, names)
		}
	}
}

// Referrers returns, for each parameter, the parameters that read its tables by referring to it, directly or through other parameters.
func (s *Settings) Referrers() map[string][]*Parameter {
	referrers := map[string][]*Parameter{}
	for _, parameter := range s.Parameters {
		if OnlyListsTables(parameter.Name) {
			continue
		}
		names := map[string]bool{}
		s.collectReferences(parameter.Raw, names)
		for name := range names {
			referrers[name] = append(referrers[name], parameter)
		}
	}
	return referrers
}

// LookupParameters returns the parameters that can name a table in which Postfix looks up keys.
func (s *Settings) LookupParameters() []*Parameter {
	var parameters []*Parameter
	for _, parameter := range s.Parameters {
		isOnlyList := OnlyListsTables(parameter.Name) // For example, proxy_read_maps lists tables without using them.
		isPartOfName := s.NameParts[parameter.Name]   // For example, $indexed is only a part of ${indexed}transport.
		if !isOnlyList && !isPartOfName {
			parameters = append(parameters, parameter)
		}
	}
	return parameters
}

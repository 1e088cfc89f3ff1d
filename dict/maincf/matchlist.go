package maincf

import (
	"strings"

	"postraft/dict"
)

// A ListPattern is one word of a match list, which is the syntax of parameters such as mydestination and mynetworks (match_list.c). This
// list has a name, a negated file and a table:
//
//	example.com, !/etc/postfix/retired, hash:/etc/postfix/domains
type ListPattern struct {
	Text      string // without "!"
	IsNegated bool   // an odd number of "!" precedes it
}

// IsFile reports whether the pattern names a file, whose content is another match list.
func (p ListPattern) IsFile() bool {
	return strings.HasPrefix(p.Text, "/")
}

// IsTable reports whether the pattern has the form type:name. An IPv6 address has colons too, but must be in brackets.
func (p ListPattern) IsTable() bool {
	return !p.IsFile() && !strings.HasPrefix(p.Text, "[") && strings.Contains(p.Text, ":")
}

// ParseMatchList returns the patterns in the value of a parameter, or in a file that such a value names. A word that starts with "#"
// comments out the rest of its line.
func ParseMatchList(text string) []ListPattern {
	var patterns []ListPattern
	for line := range strings.Lines(text) {
		for _, word := range dict.Words(line) {
			if strings.HasPrefix(word, "#") {
				break
			}
			name := strings.TrimLeft(word, "!")
			negations := len(word) - len(name)
			patterns = append(patterns, ListPattern{Text: name, IsNegated: negations%2 == 1})
		}
	}
	return patterns
}

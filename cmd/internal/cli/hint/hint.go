// Package hint guesses what a user has meant by a command line that postraft cannot accept. Most such mistakes are habits from
// postmap(1), systemctl or a database shell, so the package is mainly a dictionary from their words to those of postraft.
//
// A hint is a clause for the end of an error message, or "" if there is no good guess. It is only ever printed: postraft never acts on
// a guess. Commands are named without the program, as in "table import", and the program itself is "".
package hint

import (
	"slices"
	"strconv"
	"strings"

	"postraft/dict/base/spelling"
)

// DidYouMean offers alternatives, if there are any.
func DidYouMean(alternatives []string) string {
	if len(alternatives) == 0 {
		return ""
	}
	var quoted []string
	for _, alternative := range alternatives {
		quoted = append(quoted, strconv.Quote(alternative))
	}
	return "you may mean " + strings.Join(quoted, " or ")
}

// Resembles reports whether typed could be an abbreviation or a misspelling of a word. It ignores case.
func Resembles(typed, word string) bool {
	const (
		minAbbreviation = 3
		shortWord       = 4 // With two edits, most words of this length would resemble each other.
	)
	typed = strings.ToLower(typed)
	word = strings.ToLower(word)
	switch {
	case len(typed) >= minAbbreviation && strings.HasPrefix(word, typed):
		return true
	case len(word) <= shortWord:
		return spelling.Distance(typed, word, 2) < 2
	default:
		return spelling.Distance(typed, word, 3) < 3
	}
}

// isOneOf reports whether a word is in a list that is separated by spaces. It ignores case.
func isOneOf(word, list string) bool {
	return slices.Contains(strings.Fields(list), strings.ToLower(word))
}

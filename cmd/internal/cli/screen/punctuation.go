package screen

// Causes and hints are written as clauses in lower case, so that a log can join them in one line. This file turns such a clause into a
// sentence for a terminal. By convention, a command follows a colon, as in "see: postraft status", and must stay fit to be pasted.

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// AsHint punctuates advice, which may be empty. The name of a program keeps its case.
func AsHint(advice string) string {
	if advice == "" {
		return ""
	}
	firstWord, _, _ := strings.Cut(advice, " ")
	if slices.Contains(strings.Split(programs, "|"), firstWord) {
		return WithPeriod(advice)
	}
	if strings.Contains(advice, ": ") {
		return Capitalize(advice) // What follows the colon is meant to be copied.
	}
	return WithPeriod(Capitalize(advice))
}

// Capitalize turns the first letter of a clause into a capital.
func Capitalize(clause string) string {
	if clause == "" {
		return ""
	}
	first, size := utf8.DecodeRuneInString(clause)
	return string(unicode.ToUpper(first)) + clause[size:]
}

// WithPeriod ends a sentence, unless it ends with a command, of which the period would seem to be a part.
func WithPeriod(sentence string) string {
	lastClause := sentence[strings.LastIndex(sentence, ";")+1:]
	if strings.Contains(lastClause, ": postraft ") || strings.HasSuffix(sentence, ".") || strings.HasSuffix(sentence, "?") {
		return sentence
	}
	return sentence + "."
}

package screen

// This file prints the sentences that only a person gets, such as the confirmation of a change. They go to standard error.
//
// Causes and hints are written as clauses in lower case, so that a log can join them in one line. AsHint turns such a clause into a
// sentence for a terminal. By convention, a command follows a colon, as in "see: postraft status", and must stay fit to be pasted.

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// ShowsConfirmations reports whether Tell prints anything. If not, the caller need not look up the details for a confirmation.
func (s *Screen) ShowsConfirmations() bool {
	return !s.JSON && IsTerminal(s.Stderr)
}

// ConfirmationSuffices reports whether a person sees both the confirmation and standard output, so that no script needs the result.
func (s *Screen) ConfirmationSuffices() bool {
	return s.ShowsConfirmations() && IsTerminal(s.Stdout)
}

// Tell prints a sentence and a hint, which may be empty, if standard error is a terminal.
func (s *Screen) Tell(sentence, hint string) {
	if s.ShowsConfirmations() {
		PrintSentence(s.Stderr, sentence, hint)
	}
}

// PrintSentence prints a sentence and a hint, which may be empty, on a terminal. They share a line if they fit. Otherwise the hint starts
// a new one, and a command in it stays whole, so that it can be pasted.
func PrintSentence(terminal io.Writer, sentence, hint string) {
	sentence = escapeBidi(OneLine(sentence))
	hint = escapeBidi(OneLine(hint))
	width := widthOf(terminal)
	switch {
	case hint == "":
		fmt.Fprintln(terminal, wrapMessage("", sentence, width))
	case strings.HasSuffix(sentence, ".") && (width == 0 || Columns(hint) <= width):
		fmt.Fprintln(terminal, wrapWithTail(sentence, hint, width))
	default:
		fmt.Fprintln(terminal, wrapMessage("", sentence, width))
		fmt.Fprintln(terminal, wrapHint(hint, width))
	}
}

// wrapHint wraps a hint that is too wide. A command at its end gets a line of its own, and is never wrapped.
func wrapHint(hint string, width int) string {
	if width == 0 || Columns(hint) <= width {
		return hint
	}
	for _, match := range ownCommand.FindAllStringSubmatchIndex(hint, -1) {
		start, end := match[2], match[3]
		if start > 0 && end == len(hint) {
			return wrapMessage("", strings.TrimSpace(hint[:start]), width) + "\n  " + hint[start:]
		}
	}
	return wrapMessage("", hint, width)
}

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

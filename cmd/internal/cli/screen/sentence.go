package screen

// This file prints the sentences that only a person gets, such as the confirmation of a change. They go to standard error.

import (
	"fmt"
	"io"
	"strings"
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

package cli

// This file tells a person what a command has done:
//
//	Added help@example.com to virtual. To undo: postraft undo --index 58
//
// Such a confirmation goes to standard error, and only to a terminal, so that cron sends no mail for it. Some commands also have a
// result for scripts on standard output, whose wording must not change. A person who sees the confirmation does not get that as well.

import (
	"fmt"
	"io"
	"strings"
)

// A confirmation describes a change that has been made.
type confirmation struct {
	sentence string // complete, with its period
	undo     string // the command that reverts the change; empty if there is none
}

func confirmationf(format string, args ...any) confirmation {
	return confirmation{sentence: fmt.Sprintf(format, args...)}
}

// withUndo adds the command that reverts the change. It may be empty.
func (c confirmation) withUndo(command string) confirmation {
	c.undo = command
	return c
}

// undoByIndex returns the command that reverts the change at a raft index.
func undoByIndex(index uint64) string {
	return fmt.Sprintf("postraft undo --index %d", index)
}

// showsConfirmations reports whether printConfirmation prints anything. If not, a command need not look up the details for it.
func (a *app) showsConfirmations() bool {
	return !a.json && isTerminal(a.config.Stderr)
}

// printConfirmation prints a confirmation if standard error is a terminal. A command must call it as soon as its change is saved, so that a
// later error says so.
func (a *app) printConfirmation(done confirmation) {
	a.write = writeSaved
	if done.undo == "" {
		a.tell(done.sentence, "")
		return
	}
	a.tell(done.sentence, "To undo: "+done.undo)
}

// confirmationSuffices reports whether a person sees both the confirmation and standard output, so that no script needs the result.
func (a *app) confirmationSuffices() bool {
	return a.showsConfirmations() && isTerminal(a.config.Stdout)
}

// printChange reports a change of a command that also has a result for scripts, which is given as for printResult.
func (a *app) printChange(done confirmation, document any, format string, args ...any) error {
	a.printConfirmation(done)
	if a.confirmationSuffices() {
		return nil
	}
	return a.printResult(document, format, args...)
}

// tell prints a sentence and a hint, which may be empty, if standard error is a terminal.
func (a *app) tell(sentence, hint string) {
	if a.showsConfirmations() {
		printSentence(a.config.Stderr, sentence, hint)
	}
}

// printSentence prints a sentence and a hint, which may be empty, on a terminal. They share a line if they fit. Otherwise the hint starts
// a new one, and a command in it stays whole, so that it can be pasted.
func printSentence(terminal io.Writer, sentence, hint string) {
	sentence = escapeBidi(oneLine(sentence))
	hint = escapeBidi(oneLine(hint))
	width := widthOf(terminal)
	switch {
	case hint == "":
		fmt.Fprintln(terminal, wrapMessage("", sentence, width))
	case strings.HasSuffix(sentence, ".") && (width == 0 || columns(hint) <= width):
		fmt.Fprintln(terminal, wrapWithTail(sentence, hint, width))
	default:
		fmt.Fprintln(terminal, wrapMessage("", sentence, width))
		fmt.Fprintln(terminal, wrapHint(hint, width))
	}
}

// wrapHint wraps a hint that is too wide. A command at its end gets a line of its own, and is never wrapped.
func wrapHint(hint string, width int) string {
	start := strings.LastIndex(hint, ": postraft ")
	if start < 0 || width == 0 || columns(hint) <= width || strings.Contains(hint[start:], "; ") {
		return wrapMessage("", hint, width)
	}
	return wrapMessage("", hint[:start]+":", width) + "\n  " + hint[start+len(": "):]
}

package app

// This file tells a person what a command has done:
//
//	Added help@example.com to virtual. To undo: postraft undo --index 58
//
// Such a confirmation goes to standard error, and only to a terminal, so that cron sends no mail for it. Some commands also have a
// result for scripts on standard output, whose wording must not change. A person who sees the confirmation does not get that as well.

import (
	"fmt"

	"postraft/cmd/internal/cli/cmderr"
	"postraft/ops/api"
)

// A Confirmation describes a change that has been made.
type Confirmation struct {
	sentence string     // complete, with its period
	undo     Suggestion // the command that reverts the change; zero if there is none
}

// Confirmationf returns a confirmation without an undo. The format must be a whole sentence, with its period.
func Confirmationf(format string, args ...any) Confirmation {
	return Confirmation{sentence: fmt.Sprintf(format, args...)}
}

// WithUndo adds the command that reverts the change. It may be zero.
func (c Confirmation) WithUndo(command Suggestion) Confirmation {
	c.undo = command
	return c
}

// WithAdvice adds another sentence.
func (c Confirmation) WithAdvice(sentence string) Confirmation {
	c.sentence += " " + sentence
	return c
}

// PrintConfirmation prints a confirmation if standard error is a terminal, with the warnings and problems of the change before its undo. A
// command must call it as soon as its change is saved, so that a later error says so.
func (a *App) PrintConfirmation(done Confirmation) {
	a.write = cmderr.WriteSaved
	if !a.ShowsConfirmations() {
		return
	}
	a.HoldWarnings()
	a.WarnOfProblems(a.Review)
	a.Review = api.Review{Preview: a.Review.Preview} // RunE must not print the problems again.
	hint := ""
	if !done.undo.IsZero() {
		hint = "To undo: " + done.undo.String()
	}
	a.TellResult(done.sentence, hint)
}

// PrintChange reports a change of a command that also has a result for scripts, which is given as for PrintResult.
func (a *App) PrintChange(done Confirmation, document any, format string, args ...any) error {
	a.PrintConfirmation(done)
	if a.ConfirmationSuffices() {
		return nil
	}
	return a.PrintResult(document, format, args...)
}

// PrintDropped reports a dropped table, with the command that restores it.
func (a *App) PrintDropped(name string, version uint64) {
	a.Printf("%s: dropped; to bring it back: %s", name, a.RestoreByVersion(name, version))
}

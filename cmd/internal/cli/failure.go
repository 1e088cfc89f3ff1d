package cli

// This file words an error for a terminal, as one sentence and at most one hint:
//
//	The change was not saved, because only 1 of 3 voters can be reached.
//	See: postraft status
//
// The sentence is built from the kind of the error and its api.Summary. An error without a summary, such as that of an older agent,
// is quoted. A pipe or a log gets one line with the command and the whole text instead; see describeError.

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"postraft/ops/api"
)

// explainError returns the sentence and the hint for an error of cmd that is not silent. The hint may be empty.
func explainError(cmd *cobra.Command, err error) (sentence, hint string) {
	failure, hasRun := errors.AsType[*commandError](err)
	switch {
	case !hasRun:
		return explainUsageError(cmd, err)
	case errors.Is(err, errQuestionInterrupted):
		return "Interrupted, so nothing was changed.", ""
	case errors.Is(err, errDeclined):
		return `This was not confirmed with "yes", so nothing was changed.`, ""
	}

	described := api.ForOperator(failure.err)
	hint = described.Summary.Hint
	if described.Summary == (api.Summary{}) {
		hint = described.Next
	}
	hint = cmp.Or(failure.hint, hint, defaultAdvice(described.Kind))
	return withPeriod(failure.statement(described)), asHint(hint)
}

func explainUsageError(cmd *cobra.Command, err error) (sentence, hint string) {
	seeHelp := fmt.Sprintf("see: %s --help", cmd.CommandPath())
	if mistake, ok := errors.AsType[*usageError](err); ok {
		return withPeriod(capitalize(cmp.Or(mistake.cause, mistake.text))), asHint(cmp.Or(mistake.hint, seeHelp))
	}
	return withPeriod("Error: " + err.Error()), asHint(seeHelp)
}

// statement says why a command has failed, and what has become of its change.
func (e *commandError) statement(described *api.Error) string {
	cause := described.Summary.Cause
	why := ", because " + cause
	if cause == "" {
		why = ": " + described.Text
	}
	isAboutName := slices.Contains([]api.Kind{api.NotFound, api.NoTable, api.Exists}, described.Kind)

	switch {
	case e.write == writeSaved:
		return "The change was saved, but " + cmp.Or(cause, "a later step has failed"+why)
	case e.write == writeTried && (described.Kind == api.UnknownOutcome || described.Kind == api.Internal):
		return "The change may or may not have been saved" + why
	case described.Kind == api.UnknownOutcome:
		return "The command may or may not have taken effect" + why
	case e.write == writeTried && isAboutName && cause != "":
		return capitalize(cause) + ", so nothing was changed"
	case e.write == writeTried:
		return "The change was not saved" + why
	case cause != "":
		return capitalize(cause)
	default:
		return "Error" + why
	}
}

// A writeState says how far a command has got with its change.
type writeState int

const (
	noWrite    writeState = iota // the command makes no change, or its own errors say what was done
	writeTried                   // the kind of the error says whether the change may have been saved
	writeSaved
)

// makesOneChange reports whether a command changes tables or tokens atomically, so that the change is either saved or not.
func makesOneChange(cmd *cobra.Command) bool {
	if isSwitchedOn(cmd, "dry-run") {
		return false
	}
	return slices.Contains([]string{
		"put", "delete", "replace", "undo", "ban", "unban", "apply", "snapshot restore",
		"table create", "table set", "table rename", "table drop", "table import", "table restore",
		"token create", "token set", "token revoke",
	}, commandName(cmd))
}

// isSwitchedOn reports whether a command has a boolean flag with this name, and that is true.
func isSwitchedOn(cmd *cobra.Command, name string) bool {
	isOn, err := cmd.Flags().GetBool(name)
	return err == nil && isOn
}

// asHint punctuates advice, which may be empty. The name of a program keeps its case.
func asHint(advice string) string {
	if advice == "" {
		return ""
	}
	firstWord, _, _ := strings.Cut(advice, " ")
	if slices.Contains(strings.Split(programs, "|"), firstWord) {
		return withPeriod(advice)
	}
	if strings.Contains(advice, ": ") {
		return capitalize(advice) // What follows the colon is meant to be copied.
	}
	return withPeriod(capitalize(advice))
}

func capitalize(clause string) string {
	first, size := utf8.DecodeRuneInString(clause)
	return string(unicode.ToUpper(first)) + clause[size:]
}

// withPeriod ends a sentence, unless it ends with a command, of which the period would seem to be a part.
func withPeriod(sentence string) string {
	lastClause := sentence[strings.LastIndex(sentence, ";")+1:]
	if strings.Contains(lastClause, ": postraft ") || strings.HasSuffix(sentence, ".") || strings.HasSuffix(sentence, "?") {
		return sentence
	}
	return sentence + "."
}

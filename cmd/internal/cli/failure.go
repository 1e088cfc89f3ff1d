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
func (e *commandError) statement(failure *api.Error) string {
	switch e.write {
	case writeSaved:
		return "The change was saved, but " + cmp.Or(failure.Summary.Cause, "a later step has failed: "+failure.Text)
	case writeTried:
		return failedWriteStatement(failure)
	default:
		return failedCommandStatement(failure)
	}
}

func failedWriteStatement(failure *api.Error) string {
	switch failure.Kind {
	case api.UnknownOutcome, api.Internal:
		return withReason("The change may or may not have been saved", failure)
	case api.NotFound, api.NoTable, api.Exists:
		// After a mistyped name, that name matters most, so it comes first.
		if failure.Summary.Cause != "" {
			return capitalize(failure.Summary.Cause) + ", so nothing was changed"
		}
	}
	return withReason("The change was not saved", failure)
}

func failedCommandStatement(failure *api.Error) string {
	if failure.Kind == api.UnknownOutcome {
		return withReason("The command may or may not have taken effect", failure)
	}
	if failure.Summary.Cause == "" {
		return "Error: " + failure.Text // The text may start with a key or a file name, which must keep its case.
	}
	return capitalize(failure.Summary.Cause)
}

// withReason completes an outcome with the cause of an error, or else quotes its text.
func withReason(outcome string, failure *api.Error) string {
	if failure.Summary.Cause == "" {
		return outcome + ": " + failure.Text
	}
	return outcome + ", because " + failure.Summary.Cause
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

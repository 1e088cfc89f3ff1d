package cmderr

// This file words an error for a terminal, as one sentence and at most one hint:
//
//	The change was not saved, because only 1 of 3 voters can be reached.
//	See: postraft status
//
// The sentence is built from the kind of the error and its api.Summary. An error without a summary is quoted. A pipe or a log gets one line
// with the command and the whole text instead; see Describe.

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/screen"
	"postraft/ops/api"
)

// Explain returns the sentence and the hint for an error of cmd that is not silent. The hint may be empty.
func Explain(cmd *cobra.Command, err error) (sentence, hint string) {
	failure, hasRun := errors.AsType[*Failure](err)
	switch {
	case !hasRun:
		return explainUsageError(cmd, err)
	case errors.Is(err, screen.ErrQuestionInterrupted):
		return "Interrupted, so nothing was changed.", ""
	case errors.Is(err, screen.ErrDeclined):
		return `This was not confirmed with "yes", so nothing was changed.`, ""
	}

	described := api.ForOperator(failure.Err)
	hint = described.Summary.Hint
	if described.Summary == (api.Summary{}) {
		hint = described.Next
	}
	hint = cmp.Or(failure.Hint, hint, described.Kind.DefaultAdvice())
	return screen.WithPeriod(failure.statement(described)), screen.AsHint(hint)
}

func explainUsageError(cmd *cobra.Command, err error) (sentence, hint string) {
	seeHelp := fmt.Sprintf("see: %s --help", cmd.CommandPath())
	if mistake, ok := errors.AsType[*Usage](err); ok {
		return screen.WithPeriod(screen.Capitalize(cmp.Or(mistake.Cause, mistake.Text))), screen.AsHint(cmp.Or(mistake.Hint, seeHelp))
	}
	return screen.WithPeriod("Error: " + err.Error()), screen.AsHint(seeHelp)
}

// statement says why a command has failed, and what has become of its change.
func (e *Failure) statement(failure *api.Error) string {
	switch e.Write {
	case WriteSaved:
		return "The change was saved, but " + cmp.Or(failure.Summary.Cause, "a later step has failed: "+failure.Text)
	case WritePreviewed:
		return withReason("Without --dry-run this would be refused", failure)
	case WriteTried:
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
			return screen.Capitalize(failure.Summary.Cause) + ", so nothing was changed"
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
	return screen.Capitalize(failure.Summary.Cause)
}

// withReason completes an outcome with the cause of an error, or else quotes its text.
func withReason(outcome string, failure *api.Error) string {
	if failure.Summary.Cause == "" {
		return outcome + ": " + failure.Text
	}
	return outcome + ", because " + failure.Summary.Cause
}

// A WriteState says how far a command has got with its change.
type WriteState int

// These are the states of a change, in their order.
const (
	NoWrite        WriteState = iota // the command makes no change, or its own errors say what was done
	WritePreviewed                   // a dry run has found that the change would fail
	WriteTried                       // the kind of the error says whether the change may have been saved
	WriteSaved
)

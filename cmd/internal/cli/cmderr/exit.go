// Package cmderr turns the error of a command into a message and an exit code.
//
// There are three kinds of errors. A Usage is a command line that cannot run. A Failure comes from a command that has started to run. A
// SilentExit only sets the exit code, as when "postraft get" finds nothing. Describe words an error for a pipe, and Explain for a terminal.
// The exit codes are a stable interface for scripts, whereas the wording may change.
package cmderr

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"postraft/ops/api"
)

// A SilentExit is an error that only sets the exit code. The command has already printed its result.
type SilentExit int

// The outcomes that need no error message.
const (
	ErrNotFound  SilentExit = api.ExitNotFound
	ErrDifferent SilentExit = api.ExitNotFound
	ErrHeld      SilentExit = api.ExitNotFound
	ErrUnhealthy SilentExit = api.ExitNotFound
	ErrUndecided SilentExit = api.ExitTempFail
)

func (e SilentExit) Error() string {
	return fmt.Sprintf("exit code %d", int(e))
}

// IsSilent reports whether an error is a SilentExit.
func IsSilent(err error) bool {
	_, ok := errors.AsType[SilentExit](err)
	return ok
}

// A Failure is the failure of a command that has started to run. Any other error that cobra
// returns is about the command line.
type Failure struct {
	Command  string
	Argument string // the first one, if there is any
	Err      error
	Hint     string // what the user has probably meant; may be empty
	Write    WriteState
}

func (e *Failure) Error() string {
	return e.withSubject(e.Err.Error())
}

// withSubject puts the command and its argument before a text, which may itself begin by naming them.
func (e *Failure) withSubject(text string) string {
	subject := strings.TrimSpace(e.Command + " " + e.Argument)
	for _, repeated := range []string{subject, e.Command, e.Argument} {
		text = strings.TrimPrefix(text, repeated+": ")
	}
	return subject + ": " + text
}

func (e *Failure) Unwrap() error {
	return e.Err
}

// WithCommands is an error whose advice introduces several commands. A terminal shows each on a line of its own.
type WithCommands struct {
	Err      error
	Commands []string
}

func (e *WithCommands) Error() string {
	return e.Err.Error()
}

func (e *WithCommands) Unwrap() error {
	return e.Err
}

// Describe returns the line for a pipe or a log, and the exit code, for an error of cmd. The message may be empty.
func Describe(cmd *cobra.Command, err error) (message string, code int) {
	if exit, ok := errors.AsType[SilentExit](err); ok {
		return "", int(exit)
	}
	failure, ok := errors.AsType[*Failure](err)
	if !ok {
		return describeUsageError(cmd, err), api.ExitUsage
	}

	described := *api.ForOperator(failure.Err)
	if described.Kind == api.UnknownOutcome {
		described.Text += "; the change may or may not have happened"
	}
	if described.Next == "" {
		described.Next = described.Kind.DefaultAdvice()
	}
	if advised, ok := errors.AsType[*WithCommands](err); ok {
		described.Next += ": " + strings.Join(advised.Commands, "; ")
	}
	return "postraft: " + withHint(failure.withSubject(described.Error()), failure.Hint), described.Kind.ExitCode()
}

func describeUsageError(cmd *cobra.Command, err error) string {
	prefix := "postraft"
	if cmd.HasParent() {
		prefix += ": " + CommandName(cmd)
	}
	return fmt.Sprintf("%s: %v; see: %s --help", prefix, err, cmd.CommandPath())
}

// AsMissingTable gives the exit code of a missing table to the error of a request that names no key. The API calls that "not found", and
// some commands pass this on as the exit code 1. That will not do where 1 has another meaning, or the arguments include a key.
func AsMissingTable(err error) error {
	if !api.HasKind(err, api.NotFound) {
		return err
	}
	missing := *api.Classify(err)
	missing.Kind = api.NoTable
	return &missing
}

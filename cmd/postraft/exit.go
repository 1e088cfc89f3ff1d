package main

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"postraft/ops"
)

// Exit codes. Those from 64 on are from sysexits.h.
const (
	exitOK       = 0
	exitNotFound = 1 // also if a command found differences
	exitUsage    = 64
	exitData     = 65
	exitNoAgent  = 69
	exitSoftware = 70
	exitTempFail = 75
	exitNoPerm   = 77
	exitConfig   = 78
)

// errQuiet makes a command exit with exitNotFound and without an error message.
var errQuiet = errors.New("nothing more to say")

// errQuietLater is like errQuiet, with exitTempFail.
var errQuietLater = errors.New("nothing more to say now")

// A commandError is the error of a command that has run. All other errors are about the command line.
type commandError struct {
	what string // name and first argument of the command
	err  error
}

func (f *commandError) Error() string { return f.what + ": " + f.err.Error() }
func (f *commandError) Unwrap() error { return f.err }

// describe returns the error message and the exit code for an error.
func describe(cmd *cobra.Command, err error) (line string, code int) {
	var f *commandError
	if !errors.As(err, &f) {
		what := strings.TrimPrefix(strings.TrimPrefix(cmd.CommandPath(), "postraft"), " ")
		if what != "" {
			what += ": "
		}
		return oneLine("postraft: %s%v; see: %s --help", what, err, cmd.CommandPath()), exitUsage
	}
	if errors.Is(err, errQuiet) {
		return "", exitNotFound
	}
	if errors.Is(err, errQuietLater) {
		return "", exitTempFail
	}
	e := *ops.Classify(f.err)
	switch e.Kind {
	case ops.UnknownOutcome:
		e.Text += "; the change may or may not have happened"
		e.Next = cmp.Or(e.Next, "look before you repeat it")
	case ops.Internal:
		e.Next = cmp.Or(e.Next, "this is a bug; the agent's log may say more")
	}
	return oneLine("postraft: %s: %v", f.what, &e), exitCode(e.Kind)
}

func exitCode(kind ops.Kind) int {
	switch kind {
	case ops.NotFound, ops.Changed:
		return exitNotFound
	case ops.Usage, ops.Refused:
		return exitUsage
	// Not exitNotFound: a script must not take a missing table for a missing key.
	case ops.BadData, ops.Exists, ops.NoTable:
		return exitData
	case ops.NoAgent:
		return exitNoAgent
	case ops.Retry, ops.Full, ops.UnknownOutcome:
		return exitTempFail
	case ops.Denied, ops.NoToken:
		return exitNoPerm
	case ops.Config:
		return exitConfig
	default:
		return exitSoftware
	}
}

// oneLine formats like fmt.Sprintf and replaces line breaks and other control characters by spaces.
func oneLine(format string, args ...any) string {
	return strings.Join(strings.FieldsFunc(fmt.Sprintf(format, args...), func(r rune) bool { return r < ' ' || r == 0x7f }), " ")
}

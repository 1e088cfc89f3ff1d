package main

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"postraft/ops/api"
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
	e := *api.Classify(f.err)
	switch e.Kind {
	case api.UnknownOutcome:
		e.Text += "; the change may or may not have happened"
		e.Next = cmp.Or(e.Next, "look before you repeat it")
	case api.Internal:
		e.Next = cmp.Or(e.Next, "this is a bug; the agent's log may say more")
	}
	return oneLine("postraft: %s: %v", f.what, &e), exitCode(e.Kind)
}

func exitCode(kind api.Kind) int {
	switch kind {
	case api.NotFound, api.Changed:
		return exitNotFound
	case api.Usage, api.Refused:
		return exitUsage
	// Not exitNotFound: a script must not take a missing table for a missing key.
	case api.BadData, api.Exists, api.NoTable:
		return exitData
	case api.NoAgent:
		return exitNoAgent
	case api.Retry, api.Full, api.UnknownOutcome:
		return exitTempFail
	case api.Denied, api.NoToken:
		return exitNoPerm
	case api.Config:
		return exitConfig
	default:
		return exitSoftware
	}
}

// oneLine formats like fmt.Sprintf and replaces line breaks and other control characters by spaces.
func oneLine(format string, args ...any) string {
	return strings.Join(strings.FieldsFunc(fmt.Sprintf(format, args...), func(r rune) bool { return r < ' ' || r == 0x7f }), " ")
}

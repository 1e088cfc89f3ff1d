// Package cli is the command line of postraft. It has the list of commands (root.go), their help, and Run.
//
// The commands are in the packages whose names end in "cmd", with one file for each: "postraft table import" is in tablecmd/import.go.
// A command is a struct that holds its flags, with a constructor that describes it to cobra, and a run method. One without flags
// needs no struct. These packages do not import each other.
//
// What they share is in the following ones, each of which imports only those above it:
//
//	hint         guesses what a mistyped command line has meant
//	screen       writes to the terminal: tables, wrapping, escaping and questions
//	cmderr       turns errors into messages and exit codes
//	describe     words the entries, tables and members that several commands print
//	app          has the global flags, the client of the agent, and the checks of arguments
//	tableexport  writes tables to files, for "table export" and "snapshot export"
//
// Results go to standard output, as text or with --json as one JSON document. Both are stable interfaces for scripts. Warnings and errors
// go to standard error, one line each. A terminal gets forms that are easier to read.
//
// # Adding a command
//
// tokencmd/revoke.go is a short one to copy.
//
//  1. Write a struct that embeds *app.App and holds the flags, a constructor with the help and an example, and a run method.
//  2. Add the constructor to its parent, as in tokencmd/token.go, or to the list in root.go.
//  3. Print the result with PrintResult, which handles --json. A change ends with PrintChange or PrintConfirmation instead. If it is
//     atomic, list the command in makesOneChange, so that an error says whether it was saved.
//  4. Give an error that people will meet a cause and one hint (api.Summary). Build an undo, and any other command that you suggest, with
//     Suggest, so that it reaches the same agent. Print an undo only if it is exact.
//  5. Add the screens for success and failure to cmd/e2e/tables/everyday_linux_test.go, and run "make docs".
package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/cmderr"
	"postraft/cmd/internal/cli/screen"
	"postraft/ops/agent/logging"
	"postraft/ops/api"
)

// Config is the environment in which a command runs.
type Config = app.Config

// These are the exit codes that Run returns.
const (
	ExitOK       = api.ExitOK
	ExitNotFound = api.ExitNotFound
	ExitUsage    = api.ExitUsage
	ExitData     = api.ExitData
	ExitNoAgent  = api.ExitNoAgent
	ExitSoftware = api.ExitSoftware
	ExitTempFail = api.ExitTempFail
	ExitNoPerm   = api.ExitNoPerm
	ExitConfig   = api.ExitConfig
)

// Run runs one command line and returns its exit code. When ctx ends, long-running commands shut
// down gracefully and the others stop waiting.
func Run(ctx context.Context, args []string, config Config) int {
	root := NewRootCommand(config)
	root.SetArgs(args)
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return ExitOK
	}
	message, code := cmderr.Describe(cmd, err)
	switch {
	case cmderr.IsSilent(err):
	case screen.IsTerminal(config.Stderr) && !app.IsSwitchedOn(cmd, "json"):
		sentence, hint := cmderr.Explain(cmd, err)
		screen.PrintSentence(config.Stderr, sentence, hint)
		if advised, ok := errors.AsType[*cmderr.WithCommands](err); ok {
			fmt.Fprintln(config.Stderr, "  "+strings.Join(advised.Commands, "\n  "))
		}
	default:
		screen.PrintMessage(config.Stderr, logging.ErrorPrefix(config.Stderr, config.Environ)+message)
	}
	return code
}

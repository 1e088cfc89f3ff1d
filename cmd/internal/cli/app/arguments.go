package app

// This file checks the number of a command's arguments.

import (
	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/cmderr"
)

// MaxCheckArgs limits the keys or tables that one comparison takes on the command line.
const MaxCheckArgs = 10_000

// ExactArgs requires n arguments.
func ExactArgs(n int) cobra.PositionalArgs {
	return RangeArgs(n, n)
}

// RangeArgs requires between minimum and maximum arguments. Unlike cobra's own check, its error
// shows the usage of the command.
func RangeArgs(minimum, maximum int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 && cmd.HasSubCommands() {
			return cmderr.UnknownCommand(cmd, args[0])
		}
		if len(args) < minimum || len(args) > maximum {
			return cmderr.WrongArgumentCount(cmd, args)
		}
		return nil
	}
}

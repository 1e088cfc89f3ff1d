package app

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"postraft/dict"
)

// bareTableName returns the name of a raft table that may be written as in main.cf.
func bareTableName(name string) string {
	if bare, isRaft := strings.CutPrefix(dict.TrimProxy(name), dict.RaftType+":"); isRaft {
		return bare
	}
	return name
}

// withBareTableNames applies bareTableName to the flag --table, and to the arguments that the usage line of a command has for tables.
func withBareTableNames(cmd *cobra.Command, args []string) []string {
	if flag := cmd.Flags().Lookup("table"); flag != nil && flag.Changed {
		trimFlag(flag)
	}

	args = slices.Clone(args)
	for i := range args {
		if isTableArgument(cmd, i) {
			args[i] = bareTableName(args[i])
		}
	}
	return args
}

// isTableArgument reports whether the usage line of a command has a table at a position, which counts from 0.
func isTableArgument(cmd *cobra.Command, position int) bool {
	placeholders := strings.Fields(cmd.Use)[1:]
	if position >= len(placeholders) && !strings.HasSuffix(cmd.Use, "...]") {
		return false
	}
	switch strings.Trim(placeholders[min(position, len(placeholders)-1)], "[].") {
	case "TABLE":
		return true
	case "NAME", "OLD", "NEW":
		return cmd.HasParent() && cmd.Parent().Name() == "table"
	default:
		return false
	}
}

// trimFlag changes a flag of strings, whose methods cannot fail.
func trimFlag(flag *pflag.Flag) {
	list, isList := flag.Value.(pflag.SliceValue)
	if !isList {
		flag.Value.Set(bareTableName(flag.Value.String()))
		return
	}
	names := list.GetSlice()
	for i, name := range names {
		names[i] = bareTableName(name)
	}
	list.Replace(names)
}

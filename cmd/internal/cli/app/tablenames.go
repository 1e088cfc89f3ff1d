package app

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"postraft/dict"
)

// completionTimeout is short, because the user's shell hangs meanwhile.
const completionTimeout = time.Second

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

// CompleteTable completes the first argument of a command with the names of the tables.
func (a *App) CompleteTable(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveDefault
	}
	return a.knownTables(cmd.Context()), cobra.ShellCompDirectiveNoFileComp
}

// knownTables returns the names of this node's tables for a completion or a hint. It returns none unless the agent answers promptly.
func (a *App) knownTables(ctx context.Context) []string {
	agent := a.Client().WithTimeout(completionTimeout)
	agent.Local = true
	tables, err := agent.Tables(ctx)
	if err != nil {
		return nil
	}
	var names []string
	for _, table := range tables {
		names = append(names, table.Name)
	}
	return names
}

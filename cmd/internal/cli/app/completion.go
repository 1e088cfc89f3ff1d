package app

// This file completes the names of tables in a shell. It asks the agent for them, and offers none rather than make the user wait.

import (
	"context"
	"time"

	"github.com/spf13/cobra"
)

// completionTimeout is short, because the user's shell hangs meanwhile.
const completionTimeout = time.Second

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

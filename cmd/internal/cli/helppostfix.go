package cli

// This file has the help page on how Postfix is connected to the agent.

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/postfixhelp"
)

// postfixTopicStart opens the page "postraft help postfix", which belongs to no command.
const postfixTopicStart = `Postfix reaches the agent through postraft_proxymap, which replaces its proxymap
service. "postraft adopt --apply" sets that up, and migrates your tables. To do
it by hand:

`

// addPostfixTopic lets the command "help" print the page "postfix", which belongs to no command.
func addPostfixTopic(help *cobra.Command) {
	isTopic := func(args []string) bool { return slices.Equal(args, []string{"postfix"}) }
	checkCommand := help.Args
	showCommand := help.Run

	help.Example += "\n  postraft help postfix"
	help.Args = func(cmd *cobra.Command, args []string) error {
		if isTopic(args) {
			return nil
		}
		return checkCommand(cmd, args)
	}
	help.Run = func(cmd *cobra.Command, args []string) {
		if isTopic(args) {
			fmt.Fprintln(cmd.OutOrStdout(), postfixTopicStart+postfixhelp.Steps)
		} else {
			showCommand(cmd, args)
		}
	}
}

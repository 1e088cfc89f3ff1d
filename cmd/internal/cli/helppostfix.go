package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/postfixhelp"
)

const postfixTopicStart = `Postfix reaches the agent through postraft_proxymap, which replaces its proxymap
service. "postraft adopt --apply" sets that up, and migrates your tables. To do
it by hand:

`

// newPostfixTopic returns the page "postraft help postfix". It is hidden, because it is no command.
func newPostfixTopic() *cobra.Command {
	topic := &cobra.Command{Use: "postfix", Short: "Connect Postfix to the agent", Hidden: true}
	topic.SetHelpFunc(func(cmd *cobra.Command, _ []string) {
		fmt.Fprintln(cmd.OutOrStdout(), postfixTopicStart+postfixhelp.Steps)
	})
	return topic
}

// Package tokencmd implements "postraft token", whose subcommands manage the tokens that give access to the API and the console.
package tokencmd

import (
	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
)

// New returns the command "postraft token" with its subcommands.
func New(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "token",
		Short: "Manage tokens for the API and the console",
		Long: `Creates, lists, edits and revokes tokens. A token gives people and scripts on other hosts access to the API and the console,
within its rights. It is valid on all relays at once. The setting "api" in postraft.cf opens the port.`,
		Example: "  postraft token list",
		Args:    app.ExactArgs(0),
		RunE:    app.ShowHelp,
	}
	cmd.AddCommand(newCreateCommand(a), newListCommand(a), newSetCommand(a), newRevokeCommand(a))
	return cmd
}

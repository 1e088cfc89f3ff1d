// Package sourcecmd implements "postraft source" and its subcommands. A source is a database, another cluster or a program from which a
// table is synchronized.
package sourcecmd

import (
	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
)

// New returns the command "postraft source" with its subcommands.
func New(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "source",
		Short: "Inspect and synchronize tables that come from a source",
		Long: `A source is an SQL or LDAP server, another cluster or a program from which a table is synchronized. Sources are configured
with "source" in postraft.cf, on one or more nodes. One of those, the reader, synchronizes the table periodically.`,
		Example: "  postraft source list",
		Args:    app.ExactArgs(0),
		RunE:    app.ShowHelp,
	}
	cmd.AddCommand(newListCommand(a), newSyncCommand(a), newCheckCommand(a), newForgetCommand(a))
	return cmd
}

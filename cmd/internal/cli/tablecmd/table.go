// Package tablecmd implements the commands for whole tables: "postraft table" with its subcommands, "postraft apply" and "postraft watch".
package tablecmd

import (
	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
)

// New returns the command "postraft table" with its subcommands.
func New(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "table",
		Short:   "Create, inspect, import, rename and drop tables",
		Example: "  postraft table list",
		Args:    app.ExactArgs(0),
		RunE:    app.ShowHelp,
	}
	cmd.AddCommand(
		newCreateCommand(a),
		newListCommand(a),
		newInfoCommand(a),
		newSetCommand(a),
		newRenameCommand(a),
		newDropCommand(a),
		newImportCommand(a),
		newExportCommand(a),
		newDiffCommand(a),
		newRestoreCommand(a),
		newWatchFileCommand(a),
	)
	return cmd
}

// Package snapshotcmd implements "postraft snapshot", whose subcommands save, inspect, export and restore a backup of all tables.
package snapshotcmd

import (
	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
)

// New returns the command "postraft snapshot" with its subcommands.
func New(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "snapshot",
		Short:   "Save, inspect, export and restore snapshots of all tables",
		Example: "  postraft snapshot save /var/backups/postraft.snap",
		Args:    app.ExactArgs(0),
		RunE:    app.ShowHelp,
	}
	cmd.AddCommand(newSaveCommand(a), newInspectCommand(a), newExportCommand(a), newRestoreCommand(a))
	return cmd
}

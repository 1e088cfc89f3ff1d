// Package snapshotcmd implements "postraft snapshot", whose subcommands save, inspect, export and restore a backup of all tables.
package snapshotcmd

import (
	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/client"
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

// readSnapshotFile reads and verifies the snapshot that an argument names. It refuses one that would exhaust this host's memory.
func readSnapshotFile(a *app.App, name string) (*fsm.Snapshot, error) {
	in, err := a.OpenInput(name)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	limit := client.NewHostInputLimit()
	if err := limit.Check(in.Size); err != nil {
		return nil, err
	}
	snapshot, err := fsm.ReadSnapshot(limit.Reader(in))
	if err := limit.Err(); err != nil {
		return nil, err
	}
	if err != nil {
		invalid := api.Errorf(api.BadData, "%s: %v", name, err)
		invalid.Summary = api.Classify(err).Summary
		return nil, invalid
	}
	return snapshot, nil
}

package snapshotcmd

import (
	"context"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
)

func newInspectCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "inspect FILE|-",
		Short:   "Verify a snapshot file and list its tables",
		Example: "  postraft snapshot inspect /var/backups/postraft.snap",
		Args:    app.ExactArgs(1),
		RunE: a.RunE(func(_ context.Context, args []string) error {
			return inspectFile(a, args[0])
		}),
	}
	a.AddVerboseFlag(cmd, app.DigestsHelp)
	return cmd
}

func inspectFile(a *app.App, name string) error {
	snapshot, err := readSnapshotFile(a, name)
	if err != nil {
		return err
	}
	return printSnapshotInfo(a, describeSnapshot(name, snapshot))
}

package snapshotcmd

import (
	"context"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
)

// inspectCommand implements "postraft snapshot inspect".
type inspectCommand struct {
	*app.App
}

func newInspectCommand(a *app.App) *cobra.Command {
	c := &inspectCommand{App: a}
	cmd := &cobra.Command{
		Use:     "inspect FILE|-",
		Short:   "Verify a snapshot file and list its tables",
		Example: "  postraft snapshot inspect /var/backups/postraft.snap",
		Args:    app.ExactArgs(1),
		RunE:    a.RunE(c.run),
	}
	a.AddVerboseFlag(cmd, app.DigestsHelp)
	return cmd
}

func (c *inspectCommand) run(_ context.Context, args []string) error {
	snapshot, err := readSnapshotFile(c.App, args[0])
	if err != nil {
		return err
	}
	return printSnapshotInfo(c.App, describeSnapshot(args[0], snapshot))
}

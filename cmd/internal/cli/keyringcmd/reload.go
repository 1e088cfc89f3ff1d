package keyringcmd

import (
	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/ops/keyring"
)

func newReloadCommand(a *app.App) *cobra.Command {
	c := &keyringCommand{App: a, operation: keyring.Reload}
	return &cobra.Command{
		Use:     "reload",
		Short:   "Make every member reload its secret file and certificates",
		Example: "  postraft keyring reload",
		Args:    app.ExactArgs(0),
		RunE:    a.RunE(c.run),
	}
}

package keyringcmd

import (
	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/ops/keyring"
)

func newListCommand(a *app.App) *cobra.Command {
	c := &keyringCommand{App: a, operation: keyring.List}
	return &cobra.Command{
		Use:     "list",
		Short:   "Show which keys each member uses and accepts",
		Example: "  postraft keyring list",
		Args:    app.ExactArgs(0),
		RunE:    a.RunE(c.run),
	}
}

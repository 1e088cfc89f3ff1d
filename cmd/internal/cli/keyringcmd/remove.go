package keyringcmd

import (
	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/ops/keyring"
)

func newRemoveCommand(a *app.App) *cobra.Command {
	c := &keyringCommand{App: a, operation: keyring.Remove}
	cmd := &cobra.Command{
		Use:     "remove FINGERPRINT",
		Short:   "Make every member drop a key that no member uses",
		Example: "  postraft keyring remove f54bfdbeb61d5989",
		Args:    app.ExactArgs(1),
		RunE:    a.RunE(c.run),
	}
	c.addForceFlag(cmd)
	return cmd
}

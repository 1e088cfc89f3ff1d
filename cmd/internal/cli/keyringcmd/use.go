package keyringcmd

import (
	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/ops/keyring"
)

func newUseCommand(a *app.App) *cobra.Command {
	c := &keyringCommand{App: a, operation: keyring.Use}
	cmd := &cobra.Command{
		Use:     "use FINGERPRINT",
		Short:   "Make every member use a key that all members accept",
		Example: "  postraft keyring use f54bfdbeb61d5989",
		Args:    app.ExactArgs(1),
		RunE:    a.RunE(c.run),
	}
	c.addForceFlag(cmd)
	return cmd
}

package keyringcmd

import (
	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
)

func newRotateCommand(a *app.App) *cobra.Command {
	c := &keyringCommand{App: a}
	return &cobra.Command{
		Use:   "rotate FINGERPRINT",
		Short: "Make every member use a new key and drop all others",
		Long: `Makes every member reload its secret file, use the key with this fingerprint, and stop accepting all other keys. It then
removes those from the secret file of this host.

The key must be in the secret file of every member, and all members must be running. If the command fails or is interrupted,
the cluster keeps working; repeat the command, on any host, to finish the rotation.`,
		Example: `  postraft keyring rotate f54bfdbeb61d5989`,
		Args:    app.ExactArgs(1),
		RunE:    a.RunE(c.rotate),
	}
}

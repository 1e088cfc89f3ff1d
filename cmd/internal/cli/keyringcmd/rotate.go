package keyringcmd

import (
	"context"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/ops/keyring"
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

func (c *keyringCommand) rotate(ctx context.Context, args []string) error {
	fingerprint := args[0]
	agent := c.Client()
	self, err := agent.Status(ctx)
	if err != nil {
		return err
	}
	members, err := keyring.Rotate(ctx, agent, self.ID, fingerprint)
	if err != nil {
		return err
	}

	// This command usually runs as root, and so can write a file that the agent cannot.
	for _, member := range members {
		if member.ID != self.ID {
			continue
		}
		if err := keyring.KeepOnly(member.File, fingerprint); err != nil {
			c.Warnf("the rotation is complete, but the old keys remain in the secret file: %v", err)
		}
	}

	members, err = agent.Keyring(ctx, keyring.Reload, "")
	if err != nil {
		return err
	}
	if c.JSON {
		return c.PrintJSON(members)
	}
	c.printText(members, failedMembers(members), keyDisagreements(members))
	return nil
}

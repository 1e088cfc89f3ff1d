package clustercmd

import (
	"context"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/screen"
	"postraft/cmd/internal/setup"
	"postraft/ops/api"
)

type inviteCommand struct {
	*app.App
	configFile string
}

type inviteResult struct {
	Invitation string `json:"invitation"`
}

// NewInvite returns the command "postraft invite".
func NewInvite(a *app.App) *cobra.Command {
	c := &inviteCommand{App: a}
	cmd := &cobra.Command{
		Use:   "invite",
		Short: "Print an invitation for a new node",
		Long: `Prints one line with what "postraft init --join" needs. It contains the cluster secret, so protect it like the secret file.
It can be used for any number of nodes, until this node is removed or the secret is rotated.`,
		Example: "  postraft invite | ssh mx2 postraft init --join -",
		Args:    app.ExactArgs(0),
		RunE:    a.RunE(c.run),
	}
	cmd.Flags().StringVar(&c.configFile, "config", "", "use the agent that has this configuration `file`, instead of --run-dir")
	return cmd
}

func (c *inviteCommand) run(ctx context.Context, _ []string) error {
	if c.APIURL != "" {
		return api.Errorf(api.Usage, "the API never reveals the secret").Advise("run the command on a node, without --api")
	}
	if c.configFile != "" {
		dirs, err := setup.ConfiguredDirs(c.configFile, nil)
		if err != nil {
			return err
		}
		c.RunDir = dirs.Run
	}
	// A node that has just been recovered or restarted needs a moment to find its leader.
	isSettled := func(status api.Status) bool { return status.Leader != "" || status.Role == "" }
	if _, err := c.WaitForStatus(ctx, c.Client(), isSettled); err != nil {
		return err
	}
	invitation, err := setup.Invite(ctx, c.Client())
	if err != nil {
		return err
	}
	if invitation.NoLeader {
		c.Warnf("this cluster has no leader, so it cannot add a node; to restore its quorum, see: %s", c.Suggest("status"))
	}
	if screen.IsTerminal(c.Stdout) {
		c.Warnf("this line contains the cluster secret")
	}
	text := invitation.Text()
	return c.PrintResult(inviteResult{Invitation: text}, "%s", text)
}

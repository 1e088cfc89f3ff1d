package clustercmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/ops/api"
)

// leaveCommand implements "postraft leave".
//
// The command is one word away from "postraft adopt --leave", and stops the agent permanently. So it needs a confirmation if
// Postfix still depends on that agent. The relay would answer from tables that never change again.
type leaveCommand struct {
	*app.App
	yes bool
}

type leaveResult struct {
	Left string `json:"left"`
}

// NewLeave returns the command "postraft leave".
func NewLeave(a *app.App) *cobra.Command {
	c := &leaveCommand{App: a}
	cmd := &cobra.Command{
		Use:   "leave",
		Short: "Permanently remove this node from the cluster",
		Long: `Removes the node on this host from the cluster, after transferring the leadership if necessary. Its agent then exits,
and stays stopped. Postfix on this host then gets no more changes, so first switch it to local
tables with "postraft adopt --leave --apply". While a Postfix instance uses the agent, the command needs --yes, or a
confirmation on a terminal.

To rejoin later, use "postraft init --join - --switch-cluster", or start the agent once with --reset.
To take a node down temporarily, just stop its agent: it remains a member.`,
		Example: "  postraft leave",
		Args:    app.ExactArgs(0),
		RunE:    a.RunE(c.run),
	}
	app.AddYesFlag(cmd, &c.yes)
	return cmd
}

func (c *leaveCommand) run(ctx context.Context, _ []string) error {
	agent := c.Client()
	status, err := agent.Status(ctx)
	if err != nil {
		return err
	}
	if err := c.confirmUnused(ctx); err != nil {
		return err
	}
	if err := agent.Leave(ctx); err != nil {
		return err
	}
	done := app.Confirmationf("Node %s has left the cluster, and its agent stops.", status.Name)
	return c.PrintChange(done, leaveResult{Left: status.Name}, "%s has left the cluster; its agent stops", status.Name)
}

// confirmUnused returns an error if Postfix may depend on the agent, unless the operator has confirmed that the node is to leave.
func (c *leaveCommand) confirmUnused(ctx context.Context) error {
	risk := c.describeRisk(ctx)
	if risk == "" {
		return nil
	}
	revert := c.Suggest("adopt --leave --apply --config-dir DIR")
	warning := fmt.Sprintf("%s; to switch an instance to local tables, run: %s", risk, revert)
	switch {
	case c.yes:
		c.Warnf("%s", warning)
		return nil
	case c.IsInteractive():
		return c.Confirm(warning + "\nRemove this node anyway?")
	}
	return api.Errorf(api.Refused, "%s; nothing was changed", risk).
		Advise("to switch an instance to local tables, run: %s; to leave anyway, run: %s", revert, c.Suggest("leave --yes"))
}

// describeRisk says why Postfix may suffer if the agent stops. It returns "" if no instance uses the agent.
func (c *leaveCommand) describeRisk(ctx context.Context) string {
	instances, err := c.DependentInstances(ctx)
	if err != nil {
		return fmt.Sprintf("cannot tell whether Postfix still uses this node: %v", err)
	}
	if len(instances) == 0 {
		return ""
	}
	return fmt.Sprintf("Postfix still uses this node (%s); without the agent, it will miss changes and defer mail",
		strings.Join(instances, ", "))
}

package clustercmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
)

// leaveCommand implements "postraft leave".
//
// The command is one word away from "postraft adopt --leave", and stops the agent permanently. So it asks first if Postfix still
// depends on that agent. A script only gets a warning, because it may be retiring the whole host.
type leaveCommand struct {
	*app.App
	yes bool
}

// A leaveResult is the JSON result of "postraft leave".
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
tables with "postraft adopt --leave --apply". If a Postfix instance still uses the agent, the command names it, and on a terminal
asks for confirmation.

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

// confirmUnused returns an error if Postfix depends on the agent, and the person at the terminal does not want to continue.
func (c *leaveCommand) confirmUnused(ctx context.Context) error {
	instances, err := c.DependentInstances(ctx)
	if err != nil {
		c.Warnf("cannot tell whether Postfix still uses this node: %v", err)
		return nil
	}
	if len(instances) == 0 {
		return nil
	}

	warning := fmt.Sprintf("Postfix still uses this node (%s); without the agent, it will miss changes and defer mail; "+
		"to switch an instance to local tables, run: %s", strings.Join(instances, ", "), c.Suggest("adopt --leave --apply --config-dir DIR"))
	if c.IsInteractive() && !c.yes {
		return c.Confirm(warning + "\nRemove this node anyway?")
	}
	c.Warnf("%s", warning)
	return nil
}

// Package statuscmd implements "postraft status". A terminal gets a verdict and an overview, a pipe gets all details, and monitoring gets the
// verdict with --check.
package statuscmd

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"postraft/cluster"
	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict"
	"postraft/ops/api"
)

type statusCommand struct {
	*app.App
	waitIndex uint64
	all       bool
	ready     bool
	check     bool

	hasPrintedAgentFlags bool
}

// New returns the command "postraft status".
func New(a *app.App) *cobra.Command {
	c := &statusCommand{App: a}
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the status of this node",
		Long: `Shows the status of the node on this host. On a terminal, it starts with OK or with a list of problems, each with
its effect on mail and its remedy. The list includes what "postraft check" finds within three seconds, or within
--timeout. A line for each Postfix instance then says whether it is connected to the agent.

--verbose adds the details, such as the node's ID and the fingerprint of the API's certificate.
Output to a pipe always includes them. In the list of tables, EARLIEST is the lowest change number that
"postraft table restore" accepts.

--check is for monitoring. It prints only the verdict and the problems, and exits 1 if the agent reports one. What
"postraft check" finds appears only on a terminal, and does not change the exit code.

With --wait-index, it first waits until this node has applied the change with that number, and with --all until every live
member has. After --timeout it lists the members that lag and exits 75. With --json, commands that change tables print the
change number in the field "index". --all alone shows how far each member is behind.`,
		Example: `  postraft status
  postraft status --check
  postraft status --wait-index 1234 --all`,
		Args: app.ExactArgs(0),
		RunE: a.RunE(c.run),
	}
	flags := cmd.Flags()
	flags.Uint64Var(&c.waitIndex, "wait-index", 0, "wait until the `change` with this number is applied")
	flags.BoolVar(&c.all, "all", false, "wait for every live member, or show how far each is behind")
	flags.BoolVar(&c.ready, "ready", false, "health check: print nothing, and exit 0 if the agent runs and has caught up")
	flags.BoolVar(&c.check, "check", false, "print only the verdict and the problems, and exit 1 if the agent reports one")
	flags.BoolVarP(&c.Verbose, "verbose", "v", false, "on a terminal, add all warnings, notes, identifiers, mirrors and tables")
	cmd.MarkFlagsMutuallyExclusive("ready", "all", "check")
	cmd.MarkFlagsMutuallyExclusive("check", "verbose")
	cmd.MarkFlagsMutuallyExclusive("ready", "wait-index")
	return cmd
}

func (c *statusCommand) run(ctx context.Context, _ []string) error {
	return withStatusAdvice(c.report(ctx))
}

// withStatusAdvice replaces the usual advice for a temporary failure, which is to run this command. That advice arrives from the agent
// without its reason.
func withStatusAdvice(err error) error {
	usualAdvice := api.ForOperator(dict.ErrRetry).Next
	if api.HasKind(err, api.Retry) && api.ForOperator(err).Next == usualAdvice {
		return api.Classify(err).Advise("the agent may be hung, overloaded or restarting; read its log")
	}
	return err
}

func (c *statusCommand) report(ctx context.Context) error {
	wait := c.FlagGiven("wait-index")
	switch {
	case c.ready:
		return c.checkReady(ctx)
	case c.all && wait:
		return c.waitForMembers(ctx)
	case c.all:
		return c.showLag(ctx)
	case wait:
		if err := c.waitForNode(ctx); err != nil {
			return err
		}
	}
	return c.showStatus(ctx)
}

// checkReady returns an error unless the node serves lookups. Unlike /readyz it does not require a
// leader, because mail flows without one.
func (c *statusCommand) checkReady(ctx context.Context) error {
	status, err := c.Client().Status(ctx)
	if err != nil {
		return err
	}
	if !status.Ready {
		return api.Errorf(api.Retry, "this node is not serving lookups").Advise("for the reason, leave out --ready")
	}
	return nil
}

func (c *statusCommand) showStatus(ctx context.Context) error {
	agent := c.Client()

	// Listing the members probes them, so it notices a dead process seconds before gossip does. It comes first, because the agent then
	// bases its warnings on the same result.
	members, err := agent.Members(ctx)
	if err != nil {
		return c.reportFailure(err)
	}
	status, err := agent.Status(ctx)
	if err != nil {
		return c.reportFailure(err)
	}
	alive := []string{}
	failed := []string{}
	for _, member := range members {
		if member.Alive == cluster.Alive {
			alive = append(alive, member.Name)
		} else {
			failed = append(failed, member.Name)
		}
	}
	incidents := incidentsOf(status, failed)
	status.Alive = alive
	status.Failed = failed

	switch {
	case c.check:
		return c.printCheck(incidents, c.quickCheck(ctx, status))
	case c.JSON:
		status.Incidents = nil // Only --check has them.
		return c.PrintJSON(status)
	case !screen.IsTerminal(c.Stdout):
		c.printText(status)
		return nil
	}
	c.printVerdict(incidents, c.quickCheck(ctx, status))
	c.PrintBlankLine()
	if c.Verbose {
		c.printAgentFlags(slices.Concat(status.Warnings, status.Notes)...)
		c.printText(status)
	} else {
		c.printOverview(status)
	}
	return nil
}

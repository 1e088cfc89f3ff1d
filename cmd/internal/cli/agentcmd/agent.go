// Package agentcmd implements "postraft agent", which runs the agent of this host or checks its settings.
package agentcmd

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/screen"
	"postraft/ops/agent"
	agentconfig "postraft/ops/agent/config"
	"postraft/ops/agent/preflight"
	"postraft/ops/api"
)

type agentCommand struct {
	*app.App
	settings   *agentconfig.Settings
	supervised bool
	restartPID int // the value of --check-restart
}

// New returns the command "postraft agent".
func New(a *app.App) *cobra.Command {
	c := &agentCommand{App: a, settings: agentconfig.New()}
	cmd := &cobra.Command{
		Use:   "agent",
		Short: "Run the agent of this host",
		Long: `Runs the agent of this host until SIGTERM or SIGINT.

A new agent waits until it has a cluster. To form one, start N agents with --bootstrap-expect N, and let them find each other with
--join. To enter an existing cluster, use --join alone. All agents need the same secret. On a host with the systemd service,
"postraft init" sets all this up.

Each flag can also be set as the environment variable POSTRAFT_FLAG_NAME, or as a line "flag_name = value" in the
configuration file, which has the syntax of main.cf. The command line overrides the environment, which overrides the file.
SIGHUP reloads the file. postraft.cf(5) describes the settings, and says which of them need a restart.`,
		Example: agentExample,
		Args:    app.ExactArgs(0),
		RunE:    a.RunE(c.run),
	}
	cmd.Flags().AddFlagSet(c.settings.Flags)
	cmd.Flags().BoolVar(&c.supervised, "supervised", false,
		"exit 77 if the node has left its cluster, or is a clone (command line only)")
	cmd.Flags().IntVar(&c.restartPID, "check-restart", 0,
		"check that the running agent with this `PID` would start again, and exit (command line only)")

	// These hide the global flags that mean nothing to the agent.
	for _, name := range []string{"json", "timeout", "token-file", "api-fingerprint"} {
		cmd.Flags().String(name, "", "")
		cmd.Flags().MarkHidden(name)
	}
	return cmd
}

func (c *agentCommand) run(ctx context.Context, _ []string) error {
	if c.FlagGiven("check-restart") {
		return preflight.CheckRestart(ctx, c.restartPID)
	}
	err := c.settings.Load(c.Config.Environ)
	if c.settings.CheckConfig {
		return c.printReport(preflight.Check(ctx, c.settings, err))
	}
	if err != nil {
		agent.RecordFailure(c.settings.Fixed(), err)
		return err
	}
	options := agent.Options{
		Version:    c.Config.Version,
		Stderr:     c.Stderr,
		Supervised: c.supervised,
		WatchPoll:  c.Config.WatchPoll,
	}
	if screen.IsTerminal(c.Stdin) && screen.IsTerminal(c.Stderr) {
		options.Terminal = c.In
	}
	return agent.Run(ctx, c.settings, options)
}

// printReport prints the result of --check-config, and returns an error if the report has any.
func (c *agentCommand) printReport(report *preflight.Report) error {
	settings := &screen.Grid{}
	for _, line := range report.Lines {
		setting, origin := line[0], line[1]
		settings.Add(setting, "# "+origin)
	}
	c.PrintGrid(settings)
	if report.Advertised != "" {
		c.Printf("the other nodes reach this one at %s", report.Advertised)
	}
	for _, warning := range report.Warnings {
		c.PrintItem("warning: ", warning)
	}

	var messages []string
	for _, err := range report.Errors {
		c.PrintItem("error: ", err.Error())
		messages = append(messages, err.Error())
	}
	if len(messages) > 0 {
		return api.Errorf(api.Config, "errors in the configuration: %d: %s", len(messages), strings.Join(messages, "; "))
	}
	if !c.JSON {
		c.Printf("the configuration can be used by user %s", report.User)
	}
	return nil
}

package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"postraft/ops/api"
	"postraft/ops/agent"
)

func (a *app) agentCmd() *cobra.Command {
	s := agent.NewSettings()
	var supervised bool
	cmd := &cobra.Command{
		Use:   "agent",
		Short: "Run the agent of this host",
		Long: `Runs the agent of this host until SIGTERM or SIGINT. Each flag is also a line "flag_name = value" of the
configuration file, in the syntax of main.cf, and an environment variable POSTRAFT_FLAG_NAME; the command line
comes before the environment, and that before the file. SIGHUP reads all of it again. postraft.cf(5) describes the
settings and says which of them change at once.`,
		Args: argCount(0, 0),
		RunE: action(func(ctx context.Context, _ []string) error {
			err := s.Load(a.environ)
			if s.CheckConfig {
				return a.printReport(agent.Check(ctx, s, err))
			}
			if err != nil {
				return err
			}
			return agent.Run(ctx, s, agent.Options{Version: version, Stderr: a.err, Supervised: supervised, WatchPoll: a.watchPoll})
		}),
	}
	cmd.Flags().AddFlagSet(s.Flags)
	cmd.Flags().BoolVar(&supervised, "supervised", false, "exit 77, not 78, if the node has left its cluster (command line only)")
	// Global flags without a meaning for this command.
	for _, name := range []string{"json", "timeout", "token-file", "api-fingerprint"} {
		cmd.Flags().String(name, "", "")
		cmd.Flags().MarkHidden(name)
	}
	return cmd
}

// printReport prints the settings with their origin, then all warnings and errors.
func (a *app) printReport(r *agent.Report) error {
	var rows [][]any
	for _, line := range r.Lines {
		rows = append(rows, []any{line[0], "# " + line[1]})
	}
	if err := columns(a.out, rows); err != nil {
		return err
	}
	if r.Advertised != "" {
		fmt.Fprintf(a.out, "the other nodes reach this one at %s\n", r.Advertised)
	}
	for _, w := range r.Warnings {
		fmt.Fprintf(a.out, "warning: %s\n", w)
	}
	var texts []string
	for _, err := range r.Errors {
		texts = append(texts, err.Error())
		fmt.Fprintf(a.out, "error: %s\n", err)
	}
	if len(texts) > 0 {
		return api.Errorf(api.Config, "errors in the configuration: %d: %s", len(texts), strings.Join(texts, "; "))
	}
	return a.say("the configuration can be used by user %s", r.User)
}

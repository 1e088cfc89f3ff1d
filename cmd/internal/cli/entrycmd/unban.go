package entrycmd

import (
	"context"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/dict/base/plural"
	"postraft/ops/api"
)

type unbanCommand struct {
	*app.App
	request api.UnbanRequest
	dryRun  bool
}

// NewUnban returns the command "postraft unban".
func NewUnban(a *app.App) *cobra.Command {
	c := &unbanCommand{App: a}
	cmd := &cobra.Command{
		Use:   "unban TABLE [KEY]",
		Short: "Lift the bans of a host or of one of its jails",
		Long: `Lifts the bans that a host holds on KEY, or on all keys. The bans of other hosts, and the temporary values that people have
written, stay. Exits 1 if there is no such ban. The change is queued in the same cases as that of "ban".

Without --jail, the command works on every node, and --host may also be the name of a node. With --jail, run it on that host.`,
		Example: `  postraft unban banned --host mx1.example.com
  postraft unban banned 192.0.2.7 --host mx1.example.com --jail postfix-sasl`,
		Args:              app.RangeArgs(1, 2),
		ValidArgsFunction: a.CompleteTable,
		RunE:              a.RunE(c.run),
	}
	cmd.Flags().StringVar(&c.request.Host, "host", "", "`name` of the host, as in the notes of its bans (required)")
	cmd.Flags().StringVar(&c.request.Jail, "jail", "", "lift only the bans of the jail with this `name`")
	cmd.MarkFlagRequired("host")
	app.AddDryRunFlag(cmd, &c.dryRun)
	return cmd
}

func (c *unbanCommand) run(ctx context.Context, args []string) error {
	var key []byte
	if len(args) > 1 {
		key = []byte(args[1])
	}
	agent := c.ChangeClient(c.dryRun)
	reply, err := agent.Unban(ctx, args[0], key, c.request)
	if err != nil {
		return err
	}
	if !reply.Queued && reply.Lifted == 0 {
		return api.Errorf(api.NotFound, "%s holds no such ban", c.request.Host).
			Advise("to see who does, run: %s", c.Suggest("list", args[0]).With("--temporary", "--long"))
	}
	if c.dryRun {
		return c.PrintDryRun(app.ChangeResult{Changed: reply.Changed, DryRun: true, Review: c.Review})
	}
	if reply.Queued {
		return printBanReply(c.App, reply)
	}
	done := app.Confirmationf("Lifted %s in %s.", plural.Count(reply.Lifted, "ban", "bans"), args[0])
	if key != nil {
		done = done.WithUndo(undoCommandForBan(ctx, c.App, args[0], args[1], agent.Index()))
	}
	return c.PrintChange(done, reply, "bans lifted: %d", reply.Lifted)
}

package entrycmd

import (
	"context"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/screen"
	"postraft/ops/api"
)

type banCommand struct {
	*app.App
	request api.BanRequest
	dryRun  bool
}

// NewBan returns the command "postraft ban".
func NewBan(a *app.App) *cobra.Command {
	c := &banCommand{App: a}
	cmd := &cobra.Command{
		Use:   "ban TABLE KEY VALUE",
		Short: "Add a temporary entry on behalf of a fail2ban jail",
		Long: `Gives a key or a network a temporary value, which lasts until the bans of all jails on it have ended. Unlike "put --expires",
it never shortens a temporary value. The action for fail2ban uses this command.

If the cluster does not accept the ban within --timeout, the agent queues it, and the command warns and exits 0. With --api, the
command fails instead.`,
		Example:           "  postraft ban banned 192.0.2.7 REJECT --for 1h --jail postfix-sasl --host mx1.example.com",
		Args:              app.ExactArgs(3),
		ValidArgsFunction: a.CompleteTable,
		RunE:              a.RunE(c.run),
	}
	cmd.Flags().StringVar(&c.request.Duration, "for", "", "`duration` of the ban, such as 600s or 7d (required)")
	cmd.Flags().StringVar(&c.request.Jail, "jail", "", "`name` of the jail (required)")
	cmd.Flags().StringVar(&c.request.Host, "host", "", "`name` of the host on which the jail runs (required)")
	cmd.Flags().StringVar(&c.request.Note, "note", "", "add this `text` to the note that names the jail")
	for _, name := range []string{"for", "jail", "host"} {
		cmd.MarkFlagRequired(name)
	}
	app.AddDryRunFlag(cmd, &c.dryRun)
	return cmd
}

func (c *banCommand) run(ctx context.Context, args []string) error {
	c.request.Value = args[2]
	agent := c.ChangeClient(c.dryRun)
	reply, err := agent.Ban(ctx, args[0], []byte(args[1]), c.request)
	if err != nil {
		return err
	}
	if c.dryRun {
		return c.PrintDryRun(app.ChangeResult{Changed: reply.Changed, DryRun: true, Review: c.Review})
	}
	if !reply.Queued {
		done := app.Confirmationf("Banned %s in %s for %s.", screen.FormatField([]byte(args[1])), args[0], c.request.Duration)
		if reply.Changed {
			done = done.WithUndo(undoCommandForBan(ctx, c.App, args[0], args[1], agent.Index()))
		}
		c.PrintConfirmation(done)
	}
	return printBanReply(c.App, reply)
}

// undoCommandForBan returns the command that reverts the ban or unban at a raft index, or none if the history does not show it. "unban"
// is no such command: if a ban has only extended an earlier one, it would lift both.
func undoCommandForBan(ctx context.Context, a *app.App, table, typedKey string, index uint64) app.Suggestion {
	if !a.ShowsConfirmations() {
		return app.Suggestion{}
	}
	const noFold = false // The agent always folds the key of a ban.
	key, err := foldKey(ctx, a, table, typedKey, noFold)
	if err != nil {
		return app.Suggestion{}
	}
	event, isKnown := findEvent(ctx, a, table, key, index)
	if !isKnown {
		return app.Suggestion{}
	}
	return undoCommandForEvent(ctx, a, table, event)
}

// printBanReply warns if a change was only queued, and prints the reply if --json is given.
func printBanReply(a *app.App, reply api.BanReply) error {
	if reply.Queued {
		a.Warnf("the change is queued, and will be made as soon as the cluster accepts it; see: %s", a.Suggest("status"))
	}
	if !a.JSON {
		return nil
	}
	return a.PrintJSON(reply)
}

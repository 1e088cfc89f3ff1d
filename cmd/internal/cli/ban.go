package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"postraft/dict"
	"postraft/dict/plural"
	"postraft/dict/tablefile"
	"postraft/ops/api"
)

// banCommand implements "postraft ban".
type banCommand struct {
	*app
	request api.BanRequest
	dryRun  bool
}

func newBanCommand(a *app) *cobra.Command {
	c := &banCommand{app: a}
	cmd := &cobra.Command{
		Use:   "ban TABLE KEY VALUE",
		Short: "Add a temporary entry on behalf of a fail2ban jail",
		Long: `Gives a key or a network a temporary value, which lasts until the bans of all jails on it have ended. Unlike "put --expires",
it never shortens a temporary value. The action for fail2ban uses this command.

If the cluster does not accept the ban within --timeout, the agent queues it, and the command warns and exits 0. With --api, the
command fails instead.`,
		Example:           "  postraft ban banned 192.0.2.7 REJECT --for 1h --jail postfix-sasl --host mx1.example.com",
		Args:              exactArgs(3),
		ValidArgsFunction: a.completeTable,
		RunE:              a.runE(c.run),
	}
	cmd.Flags().StringVar(&c.request.Duration, "for", "", "`duration` of the ban, such as 600s or 7d (required)")
	cmd.Flags().StringVar(&c.request.Jail, "jail", "", "`name` of the jail (required)")
	cmd.Flags().StringVar(&c.request.Host, "host", "", "`name` of the host on which the jail runs (required)")
	cmd.Flags().StringVar(&c.request.Note, "note", "", "add this `text` to the note that names the jail")
	for _, name := range []string{"for", "jail", "host"} {
		cmd.MarkFlagRequired(name)
	}
	addDryRunFlag(cmd, &c.dryRun)
	return cmd
}

func (c *banCommand) run(ctx context.Context, args []string) error {
	c.request.Value = args[2]
	reply, err := c.changeClient(c.dryRun).Ban(ctx, args[0], []byte(args[1]), c.request)
	if err != nil {
		return err
	}
	if c.dryRun {
		return c.printDryRun(changeResult{Changed: reply.Changed, DryRun: true, Review: c.review})
	}
	if !reply.Queued {
		undo := fmt.Sprintf("postraft unban %s %s --host %s --jail %s", args[0], tablefile.ShellQuote(args[1]),
			tablefile.ShellQuote(c.request.Host), tablefile.ShellQuote(c.request.Jail))
		c.printConfirmation(confirmationf("Banned %s in %s for %s.", formatField([]byte(args[1])), args[0], c.request.Duration).withUndo(undo))
	}
	return c.printBanReply(reply)
}

// unbanCommand implements "postraft unban".
type unbanCommand struct {
	*app
	request api.UnbanRequest
	dryRun  bool
}

func newUnbanCommand(a *app) *cobra.Command {
	c := &unbanCommand{app: a}
	cmd := &cobra.Command{
		Use:   "unban TABLE [KEY]",
		Short: "Lift the bans of a host or of one of its jails",
		Long: `Lifts the bans that a host holds on KEY, or on all keys. The bans of other hosts, and the temporary values that people have
written, stay. Exits 1 if there is no such ban. The change is queued in the same cases as that of "ban".

Without --jail, the command works on every node, and --host may also be the name of a node. With --jail, run it on that host.`,
		Example: `  postraft unban banned --host mx1.example.com
  postraft unban banned 192.0.2.7 --host mx1.example.com --jail postfix-sasl`,
		Args:              rangeArgs(1, 2),
		ValidArgsFunction: a.completeTable,
		RunE:              a.runE(c.run),
	}
	cmd.Flags().StringVar(&c.request.Host, "host", "", "`name` of the host, as in the notes of its bans (required)")
	cmd.Flags().StringVar(&c.request.Jail, "jail", "", "lift only the bans of the jail with this `name`")
	cmd.MarkFlagRequired("host")
	addDryRunFlag(cmd, &c.dryRun)
	return cmd
}

func (c *unbanCommand) run(ctx context.Context, args []string) error {
	var key []byte
	if len(args) > 1 {
		key = []byte(args[1])
	}
	reply, err := c.changeClient(c.dryRun).Unban(ctx, args[0], key, c.request)
	if err != nil {
		return err
	}
	if !reply.Queued && reply.Lifted == 0 {
		return api.Errorf(api.NotFound, "%s holds no such ban", c.request.Host).
			Advise("to see who does, run: postraft list %s --temporary --long", args[0])
	}
	if c.dryRun {
		return c.printDryRun(changeResult{Changed: reply.Changed, DryRun: true, Review: c.review})
	}
	if reply.Queued {
		return c.printBanReply(reply)
	}
	done := confirmationf("Lifted %s in %s.", plural.Count(reply.Lifted, "ban", "bans"), args[0])
	if key != nil {
		done = done.withUndo(entryUndoCommand(args[0], dict.Fold(key)))
	}
	return c.printChange(done, reply, "bans lifted: %d", reply.Lifted)
}

// printBanReply warns if a change was only queued, and prints the reply if --json is given.
func (a *app) printBanReply(reply api.BanReply) error {
	if reply.Queued {
		a.warnf("the change is queued, and will be made as soon as the cluster accepts it; see: postraft status")
	}
	if !a.json {
		return nil
	}
	return a.printJSON(reply)
}

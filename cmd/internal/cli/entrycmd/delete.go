package entrycmd

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/screen"
	"postraft/ops/api"
)

// NewDelete returns the command "postraft delete".
func NewDelete(a *app.App) *cobra.Command {
	c := &writeCommand{App: a}
	cmd := &cobra.Command{
		Use:   "delete TABLE KEY",
		Short: "Delete one entry",
		Long: `Deletes one entry of a hash table, or the rules for one network of a cidr table. That includes a temporary value and the
permanent one underneath. Exits 1 if the key is not found.

With --member, it only removes that recipient from this one alias, and exits 1 if the alias does not have it. To remove a
recipient from all aliases, use "postraft replace".`,
		Example: `  postraft delete virtual_alias info@example.com
  postraft delete virtual_alias team@example.com --member bob@example.com
  postraft delete client_access 192.0.2.7 --temporary`,
		Args:              app.ExactArgs(2),
		ValidArgsFunction: a.CompleteTable,
		RunE:              a.RunE(c.runDelete),
	}
	c.addFlags(cmd)
	cmd.Flags().BoolVar(&c.onlyTemporary, "temporary", false, "end only the temporary value, so that the permanent one returns")
	cmd.Flags().StringArrayVar(&c.members, "member", nil, "remove only this `address` from the recipients of the alias (repeatable)")
	cmd.MarkFlagsMutuallyExclusive("member", "temporary")
	return cmd
}

func (c *writeCommand) runDelete(ctx context.Context, args []string) error {
	table := args[0]
	key, err := foldKey(ctx, c.App, table, args[1], c.noFold)
	if err != nil {
		return err
	}
	if len(c.members) > 0 {
		return c.removeMembers(ctx, table, key, args[1])
	}
	agent := c.ChangeClient(c.dryRun)
	deleteEntry := agent.Delete
	if c.onlyTemporary {
		deleteEntry = agent.DeleteTemporary
	}
	found, err := deleteEntry(ctx, table, key, c.force)
	if err != nil {
		return err
	}
	if !found && c.onlyTemporary {
		return api.Errorf(api.NotFound, "key %q has no temporary value", args[1])
	}
	if !found {
		return noEntryError(table, args[1]).Advise("%s", noFoldAdvice(ctx, c.App, table, args[1]))
	}
	if !c.dryRun && c.ShowsConfirmations() && c.wasOnlyInMemory(ctx, table, key, agent.Index()) {
		c.PrintConfirmation(app.Confirmationf("Deleted %s from %s.", screen.FormatField(key), table))
		return c.WaitAllIfRequested(ctx, agent.Index())
	}
	return c.finish(ctx, agent, table, key)
}

// wasOnlyInMemory reports whether the deletion with a raft index has left no event in the history of a cache, and so has no undo. That is
// the case for a rejection of verify(8), which is only in the memory of its relay.
func (c *writeCommand) wasOnlyInMemory(ctx context.Context, table string, key []byte, index uint64) bool {
	if event, _ := findEvent(ctx, c.App, table, key, index); event.Index == index {
		return false
	}
	return slices.Contains(postfixCaches(ctx, c.App), table)
}

package entrycmd

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/dict"
)

// NewPut returns the command "postraft put".
func NewPut(a *app.App) *cobra.Command {
	c := &writeCommand{App: a}
	cmd := &cobra.Command{
		Use:   "put TABLE KEY VALUE",
		Short: "Add or replace one entry",
		Long: `Adds or replaces one entry of a hash table, or the rule for one network of a cidr table. A new rule goes before the existing
ones. The command returns once a quorum has stored the change. On a terminal, it says what it has changed, and how to undo that.

With --member instead of VALUE, it adds a recipient to an existing alias, and keeps the others. Exits 1 if there is no such alias.

With --expires, the value is temporary. When it expires, the key returns to its permanent value, or is deleted if it has none.
Imports and syncs leave a temporary value in place. Without --expires, the value is permanent and ends a temporary one.

An entry keeps its note unless --note is given. Postfix never sees a note.`,
		Example: `  postraft put virtual_alias info@example.com alice@example.com
  postraft put virtual_alias info@example.com --member bob@example.com
  postraft put sender_access spam.example "REJECT no thanks" --note "ticket 4711"
  postraft put client_access 192.0.2.0/24 REJECT --expires 1h --wait-all`,
		Args:              c.putArgs,
		ValidArgsFunction: a.CompleteTable,
		RunE:              a.RunE(c.runPut),
	}
	c.addFlags(cmd)
	cmd.Flags().Func("note", "attach this `text` to the entry; \"\" removes its note", c.setNote)
	cmd.Flags().Func("expires", "`when` the value expires: a duration such as 1h or 7d, the end of a date such as 2030-01-31, "+
		"or an RFC 3339 time", c.setExpires)
	cmd.Flags().StringArrayVar(&c.members, "member", nil, "add this `address` to the recipients of the alias (repeatable)")
	cmd.MarkFlagsMutuallyExclusive("member", "note")
	cmd.MarkFlagsMutuallyExclusive("member", "expires")
	return cmd
}

func (c *writeCommand) setNote(text string) error {
	c.details.Note = &text
	return nil
}

// setExpires resolves a date in the time zone of the user. The clock of this host may be wrong, so the agent resolves a duration, and
// decides whether a date has passed.
func (c *writeCommand) setExpires(text string) error {
	expires, err := dict.ParseExpiry(text, time.Unix(0, 0))
	if err != nil {
		return err
	}
	c.details.Expires = text
	if _, err := dict.ParseDuration(text); err != nil {
		c.details.Expires = expires.Format(time.RFC3339)
	}
	return nil
}

func (c *writeCommand) runPut(ctx context.Context, args []string) error {
	table := args[0]
	key, err := foldKey(ctx, c.App, table, args[1], c.noFold)
	if err != nil {
		return err
	}
	if len(c.members) > 0 {
		return c.addMembers(ctx, table, key)
	}
	agent := c.ChangeClient(c.dryRun)
	if err := agent.PutWithDetails(ctx, table, key, []byte(args[2]), c.details, c.force); err != nil {
		return err
	}
	return c.finish(ctx, agent, table, key)
}

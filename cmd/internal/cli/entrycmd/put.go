package entrycmd

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/ops/api"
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
	if err := agent.PutExact(ctx, table, key, []byte(args[2]), c.details, c.force); err != nil {
		return err
	}
	c.warnOfAliasColon(string(key))
	return c.finish(ctx, agent, table, key)
}

// warnOfAliasColon warns of a key such as "abuse:", unless the agent has already found that it never matches.
func (c *writeCommand) warnOfAliasColon(key string) {
	isReported := slices.ContainsFunc(c.Review.Problems, func(problem api.Problem) bool { return problem.Kind == api.IneffectiveKey })
	if hasAliasColon(key) && !isReported {
		name := strings.TrimSuffix(key, ":")
		c.Warnf("the key %q never matches %q, because the colon belongs only in an alias file; leave it out", key, name)
	}
}

// hasAliasColon reports whether an import would take a line with this key for one of aliases(5).
func hasAliasColon(key string) bool {
	if !strings.HasSuffix(key, ":") {
		return false
	}
	line := strings.NewReader(key + " value\n")
	_, err := tablefile.Load(line, "", dict.TypeHash, dict.SourceOptions{}, tablefile.Options{Format: tablefile.Text})
	badLines, ok := errors.AsType[*dict.SourceError](err)
	return ok && badLines.IsAliasFile()
}

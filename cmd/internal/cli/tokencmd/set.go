package tokencmd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/describe"
	"postraft/ops/api"
)

type setCommand struct {
	*app.App
	rights     api.Token
	allTables  bool
	allDomains bool
	lifetime   string
}

func newSetCommand(a *app.App) *cobra.Command {
	c := &setCommand{App: a}
	cmd := &cobra.Command{
		Use:   "set NAME",
		Short: "Change the rights of a token, and keep its secret",
		Long:  `Changes the rights that the flags name. --table and --domain replace the whole list, and --write=false takes that right away.`,
		Example: `  postraft token set help-desk --table virtual_alias --table senders
  postraft token set anna --admin=false --expires never`,
		Args: app.ExactArgs(1),
		RunE: a.RunE(c.run),
	}
	flags := cmd.Flags()
	addRightsFlags(flags, &c.rights)
	flags.BoolVar(&c.allTables, "all-tables", false, "lift the restriction to tables")
	flags.BoolVar(&c.allDomains, "all-domains", false, "lift the restriction to domains")
	flags.StringVar(&c.lifetime, "expires", "", "let the token expire after this `duration` from now, or never")
	cmd.MarkFlagsMutuallyExclusive("table", "all-tables")
	cmd.MarkFlagsMutuallyExclusive("domain", "all-domains")
	return cmd
}

func (c *setCommand) run(ctx context.Context, args []string) error {
	change := api.TokenChange{
		Tables:  changedScope(c.rights.Tables, c.allTables),
		Domains: changedScope(c.rights.Domains, c.allDomains),
		Write:   c.ifGiven("write", c.rights.Write),
		Admin:   c.ifGiven("admin", c.rights.Admin),
		Manage:  c.ifGiven("manage", c.rights.Manage),
	}
	if c.lifetime == api.NeverExpires {
		change.Expires = &c.lifetime
	} else if c.lifetime != "" {
		expires, err := tokenExpiry(ctx, c.App, c.lifetime)
		if err != nil {
			return err
		}
		change.Expires = new(expires.Format(time.RFC3339))
	}
	undo := c.commandForPresentRights(ctx, args[0], change)
	token, err := c.Client().EditToken(ctx, args[0], change)
	if err != nil {
		return err
	}
	warnOfMissingTables(ctx, c.App, token.Name, c.rights.Tables)
	c.PrintConfirmation(app.Confirmationf("Saved the rights of token %s.", token.Name).WithUndo(undo))
	return c.PrintResult(token, "%s: %s", token.Name, describe.TokenRights(token))
}

// commandForPresentRights returns the command that reverts a change of a token. It returns none if nobody would see it, if none is
// exact, or if the token cannot be read, which the change itself then reports.
func (c *setCommand) commandForPresentRights(ctx context.Context, name string, change api.TokenChange) app.Suggestion {
	if !c.ShowsConfirmations() {
		return app.Suggestion{}
	}
	tokens, err := c.DetailsClient().Tokens(ctx)
	position := slices.IndexFunc(tokens, func(token api.Token) bool { return token.Name == name })
	if err != nil || position < 0 {
		return app.Suggestion{}
	}
	token := tokens[position]
	command := c.Suggest("token set", name)
	if change.Tables != nil {
		command = command.With(scopeFlags("table", token.Tables)...)
	}
	if change.Domains != nil {
		command = command.With(scopeFlags("domain", token.Domains)...)
	}
	switches := map[string]bool{"write": token.Write, "admin": token.Admin, "manage": token.Manage}
	for _, right := range slices.Sorted(maps.Keys(switches)) {
		if c.FlagGiven(right) {
			command = command.With(fmt.Sprintf("--%s=%t", right, switches[right]))
		}
	}
	switch {
	case change.Expires == nil:
		return command
	case token.Expires.IsZero():
		return command.With("--expires", api.NeverExpires)
	default:
		// The flag takes a duration from the moment when the command is run, so it cannot restore the previous time.
		return app.Suggestion{}
	}
}

// scopeFlags returns the flags that restrict a token to some tables or domains. flag is "table" or "domain".
func scopeFlags(flag string, names []string) []string {
	if len(names) == 0 {
		return []string{"--all-" + flag + "s"}
	}
	var flags []string
	for _, name := range names {
		flags = append(flags, "--"+flag, name)
	}
	return flags
}

// changedScope returns the new list of tables or domains, or nil if the flags leave it as it is.
func changedScope(names []string, isLifted bool) *[]string {
	if len(names) == 0 && !isLifted {
		return nil
	}
	return new(append([]string{}, names...))
}

func (c *setCommand) ifGiven(flag string, value bool) *bool {
	if !c.FlagGiven(flag) {
		return nil
	}
	return &value
}

package cli

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/fsm"
	"postraft/ops/api"
)

// The JSON results of "token create" and "token revoke".
type (
	tokenCreateResult struct {
		Name  string `json:"name"`
		Token string `json:"token"`
	}
	tokenRevokeResult struct {
		Revoked string `json:"revoked"`
	}
)

func newTokenCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "token",
		Short: "Manage tokens for the API and the console",
		Long: `Creates, lists, edits and revokes tokens. A token gives people and scripts on other hosts access to the API and the console,
within its rights. It is valid on all relays at once. The setting "api" in postraft.cf opens the port.`,
		Example: "  postraft token list",
		Args:    exactArgs(0),
		RunE:    showHelp,
	}
	cmd.AddCommand(newTokenCreateCommand(a), newTokenListCommand(a), newTokenSetCommand(a), newTokenRevokeCommand(a))
	return cmd
}

// tokenCreateCommand implements "postraft token create".
type tokenCreateCommand struct {
	*app
	rights   api.Token
	lifetime string
}

func newTokenCreateCommand(a *app) *cobra.Command {
	c := &tokenCreateCommand{app: a}
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a token and print it; it cannot be shown again",
		Example: `  postraft token create help-desk --table virtual_alias --write --expires 90d
  postraft token create anna --domain example.com --table virtual_alias --write`,
		Args: exactArgs(1),
		RunE: a.runE(c.run),
	}
	flags := cmd.Flags()
	addRightsFlags(flags, &c.rights)
	flags.StringVar(&c.lifetime, "expires", "", "let the token expire after this `duration`, such as 90d or 12h")
	return cmd
}

func addRightsFlags(flags *pflag.FlagSet, rights *api.Token) {
	flags.StringArrayVar(&rights.Tables, "table", nil, "restrict the token to the table with this `name` (repeatable)")
	flags.StringArrayVar(&rights.Domains, "domain", nil, "restrict the token to keys of this `domain`, excluding subdomains (repeatable)")
	flags.BoolVar(&rights.Write, "write", false, "allow changing tables")
	flags.BoolVar(&rights.Manage, "manage", false, "with --write: allow creating, configuring, renaming and dropping tables")
	flags.BoolVar(&rights.Admin, "admin", false, "allow listing, creating, editing and revoking tokens with the same or fewer rights")
}

// tokenExpiry returns the end of a lifetime that starts now.
func (a *app) tokenExpiry(ctx context.Context, text string) (time.Time, error) {
	lifetime, err := dict.ParseDuration(text)
	if err != nil || lifetime == 0 {
		return time.Time{}, api.Errorf(api.Usage, "--expires %s: want a duration such as 90d or 12h", text)
	}
	return a.client().Clock(ctx).Now().Add(lifetime).UTC().Truncate(time.Second), nil
}

func (c *tokenCreateCommand) run(ctx context.Context, args []string) error {
	token := c.rights
	token.Name = args[0]
	if c.lifetime != "" {
		expires, err := c.tokenExpiry(ctx, c.lifetime)
		if err != nil {
			return err
		}
		token.Expires = expires
	}
	secret, err := c.client().CreateToken(ctx, token)
	if err != nil {
		return err
	}
	c.printConfirmation(confirmationf("Created token %s, which is shown only once.", token.Name).
		withUndo("postraft token revoke " + tablefile.ShellQuote(token.Name)))
	if err := c.printResult(tokenCreateResult{Name: token.Name, Token: secret}, "%s", secret); err != nil {
		return err
	}
	c.warnOfMissingTables(ctx, token.Name, token.Tables)
	return nil
}

// warnOfMissingTables warns of each table of a token that does not exist. Such a table is probably mistyped, but it is no error,
// because it may be created later.
func (a *app) warnOfMissingTables(ctx context.Context, token string, tables []string) {
	if len(tables) == 0 {
		return
	}
	existing, err := a.client().Tables(ctx)
	if err != nil {
		a.warnf("token %s is stored, but whether its tables exist was not checked: %v", token, err)
		return
	}
	for _, table := range tables {
		exists := slices.ContainsFunc(existing, func(info fsm.TableInfo) bool { return info.Name == table })
		if !exists {
			a.warnf("table %s does not exist; if that is a typo, see postraft table list, and run: postraft token set %s --table NAME",
				table, token)
		}
	}
}

func newTokenListCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the tokens, their rights and their last use",
		Long: `Lists the tokens. MAY shows what a token may do within its TABLES and DOMAINS:

  read    read entries
  write   read and change entries
  manage  also create, configure, rename and drop tables
  admin   also manage tokens with the same or fewer rights

BY is who created the token, and USED is its last use, up to five minutes late.`,
		Example: "  postraft token list",
		Args:    exactArgs(0),
		RunE:    a.runE(a.runTokenList),
	}
}

func (a *app) runTokenList(ctx context.Context, _ []string) error {
	tokens, err := a.client().Tokens(ctx)
	if err != nil {
		return err
	}
	if a.json {
		return a.printJSON(tokens)
	}
	g := newGrid("TOKEN", "MAY", "TABLES", "CREATED", "EXPIRES", "DOMAINS", "BY", "USED")
	for _, token := range tokens {
		g.add(token.Name, describeAccess(token), describeScope(token.Tables),
			timeOrDash(token.Created), timeOrDash(token.Expires), describeScope(token.Domains), textOrDash(token.By),
			timeOrDash(token.LastUsed))
	}
	a.printGrid(g)
	return nil
}

func describeAccess(token api.Token) string {
	access := "read"
	if token.Write {
		access = "write"
	}
	if token.Manage {
		access += ",manage"
	}
	if token.Admin {
		access += ",admin"
	}
	return access
}

// describeScope lists the tables or domains of a token. A token that names none has all.
func describeScope(names []string) string {
	if len(names) == 0 {
		return "all"
	}
	return strings.Join(names, " ")
}

func newTokenRevokeCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:     "revoke NAME",
		Short:   "Revoke a token; other relays refuse it once the change has reached them",
		Example: "  postraft token revoke help-desk",
		Args:    exactArgs(1),
		RunE:    a.runE(a.runTokenRevoke),
	}
}

func (a *app) runTokenRevoke(ctx context.Context, args []string) error {
	name := args[0]
	if err := a.client().RevokeToken(ctx, name); err != nil {
		return err
	}
	done := confirmationf("Revoked token %s permanently.", name)
	return a.printChange(done, tokenRevokeResult{Revoked: name}, "%s: revoked", name)
}

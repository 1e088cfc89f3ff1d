package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"postraft/ops/api"
	"postraft/dict"
)

func (a *app) tokenCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "token",
		Short: "Let people and scripts on other hosts use the API",
		Long: `Makes, lists and revokes tokens. Who has one can use the API and its pages from another host, as far as the token allows.
Every relay accepts it at once. The setting "api" in postraft.cf opens the port.`,
		Args: argCount(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(a.tokenCreateCmd(), a.tokenListCmd(), a.tokenRevokeCmd())
	return cmd
}

func (a *app) tokenCreateCmd() *cobra.Command {
	var t api.Token
	var lifetime string
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Make a token and print it, this once",
		Example: `  postraft token create help-desk --table virtual_alias --write --expires 90d
  postraft token create anna --domain example.com --write --admin`,
		Args: argCount(1, 1),
		RunE: action(func(ctx context.Context, args []string) error {
			t.Name = args[0]
			if lifetime != "" {
				valid, err := dict.ParseDuration(lifetime)
				if err != nil || valid == 0 {
					return api.Errorf(api.Usage, "--expires %s: want a time such as 90d or 12h", lifetime)
				}
				t.Expires = time.Now().Add(valid).UTC().Truncate(time.Second)
			}
			text, err := a.client().CreateToken(ctx, t)
			if err != nil {
				return err
			}
			if a.json {
				return printJSON(a.out, map[string]string{"name": t.Name, "token": text})
			}
			_, err = fmt.Fprintln(a.out, text)
			return err
		}),
	}
	cmd.Flags().StringArrayVar(&t.Tables, "table", nil, "only for this table; repeatable")
	cmd.Flags().StringArrayVar(&t.Domains, "domain", nil, "only for the keys of this `domain`, without its subdomains; repeatable")
	cmd.Flags().BoolVar(&t.Admin, "admin", false, "also to list, make and revoke tokens that have no more rights")
	cmd.Flags().BoolVar(&t.Write, "write", false, "also to change the tables")
	cmd.Flags().StringVar(&lifetime, "expires", "", "end it after this `time`, such as 90d or 12h")
	return cmd
}

func (a *app) tokenListCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the tokens and what they allow",
		Args:  argCount(0, 0),
		RunE: action(func(ctx context.Context, _ []string) error {
			list, err := a.client().Tokens(ctx)
			if err != nil {
				return err
			}
			if a.json {
				return printJSON(a.out, list)
			}
			rows := [][]any{{"TOKEN", "MAY", "TABLES", "CREATED", "EXPIRES", "DOMAINS", "BY"}}
			for _, t := range list {
				may := "read"
				if t.Write {
					may = "write"
				}
				if t.Admin {
					may += ",admin"
				}
				rows = append(rows, []any{t.Name, may, cmp.Or(strings.Join(t.Tables, " "), "all"), timeOrDash(t.Created),
					timeOrDash(t.Expires), cmp.Or(strings.Join(t.Domains, " "), "all"), cmp.Or(t.By, "-")})
			}
			return columns(a.out, rows)
		}),
	}
}

func (a *app) tokenRevokeCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "revoke NAME",
		Short: "End a token at once, on all relays",
		Args:  argCount(1, 1),
		RunE: action(func(ctx context.Context, args []string) error {
			if err := a.client().RevokeToken(ctx, args[0]); err != nil {
				return err
			}
			return a.answer(map[string]string{"revoked": args[0]}, "%s: revoked", args[0])
		}),
	}
}

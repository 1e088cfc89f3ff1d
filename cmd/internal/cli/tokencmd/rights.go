package tokencmd

// This file parses and checks the rights of a token: what it may do, in which tables and domains, and until when.

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"postraft/cmd/internal/cli/app"
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
)

func addRightsFlags(flags *pflag.FlagSet, rights *api.Token) {
	flags.StringArrayVar(&rights.Tables, "table", nil,
		"restrict the token to the table with this `name` (repeatable); a table of passwords must be named")
	flags.StringArrayVar(&rights.Domains, "domain", nil, "restrict the token to keys of this `domain`, excluding subdomains (repeatable)")
	flags.BoolVar(&rights.Write, "write", false, "allow changing tables")
	flags.BoolVar(&rights.Manage, "manage", false, "with --write: allow creating, configuring, renaming and dropping tables")
	flags.BoolVar(&rights.Admin, "admin", false, "allow listing, creating, editing and revoking tokens with the same or fewer rights")
}

// tokenExpiry returns the end of a lifetime that starts now.
func tokenExpiry(ctx context.Context, a *app.App, text string) (time.Time, error) {
	lifetime, err := dict.ParseDuration(text)
	if err != nil || lifetime == 0 {
		return time.Time{}, api.Errorf(api.Usage, "--expires %s: want a duration such as 90d or 12h", text)
	}
	return a.Client().Clock(ctx).Now().Add(lifetime).UTC().Truncate(time.Second), nil
}

// warnOfMissingTables warns of each table of a token that does not exist. Such a table is probably mistyped, but it is no error,
// because it may be created later.
func warnOfMissingTables(ctx context.Context, a *app.App, token string, tables []string) {
	if len(tables) == 0 {
		return
	}
	existing, err := a.Client().Tables(ctx)
	if err != nil {
		a.Warnf("token %s is stored, but whether its tables exist was not checked: %v", token, err)
		return
	}
	for _, table := range tables {
		exists := slices.ContainsFunc(existing, func(info fsm.TableInfo) bool { return info.Name == table })
		if !exists {
			a.Warnf("table %s does not exist; if that is a typo, see: %s; then run: %s",
				table, a.Suggest("table list"), a.Suggest("token set", token).With("--table", "NAME"))
		}
	}
}

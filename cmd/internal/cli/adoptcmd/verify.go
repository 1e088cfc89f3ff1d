package adoptcmd

import (
	"context"
	"slices"

	"postraft/cmd/internal/cli/cmderr"
	"postraft/cmd/internal/cli/describe"
	"postraft/ops/adopt"
	"postraft/ops/adopt/verify"
	"postraft/ops/api"
)

// maxShownDifferences limits the differences that adopt prints for each table.
const maxShownDifferences = 20

// runVerify implements "postraft adopt --verify". Each argument is TABLE=NAME.
func (c *adoptCommand) runVerify(ctx context.Context, args []string) error {
	var pairs []*verify.Pair
	for _, arg := range args {
		pair, err := verify.ParsePair(arg)
		if err != nil {
			return err
		}
		if err := c.checkAliasExists(ctx, pair); err != nil {
			return err
		}
		pairs = append(pairs, pair)
	}
	settings, err := adopt.ReadInstance(ctx, c.configDir)
	if err != nil {
		return err
	}
	if err := verify.Pairs(ctx, c.postfix, pairs, settings.UTF8()); err != nil {
		return api.Errorf(api.Retry, "%v", err).Advise("for details, see Postfix's log, and run: %s", c.Suggest("status"))
	}

	if c.JSON {
		if err := c.PrintJSON(pairs); err != nil {
			return err
		}
	} else {
		for _, pair := range pairs {
			describe.PrintComparison(c.Screen, pair.New, pair.Old, pair.Check, maxShownDifferences)
		}
	}
	if slices.ContainsFunc(pairs, func(pair *verify.Pair) bool { return !pair.Check.Equal() }) {
		return cmderr.ErrDifferent
	}
	return nil
}

// checkAliasExists returns an error if a pair relies on an alias that the agent does not have.
func (c *adoptCommand) checkAliasExists(ctx context.Context, pair *verify.Pair) error {
	if !pair.NeedsAlias() {
		return nil
	}
	status, err := c.Client().Status(ctx)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(status.Aliases, func(alias api.Alias) bool { return alias.Name == pair.Old }) {
		return nil
	}
	return api.Errorf(api.Config, "the agent has no alias for %s", pair.Old).Advise("add it to postraft.cf, and send SIGHUP to the agent")
}

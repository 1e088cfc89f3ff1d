package cli

import (
	"context"
	"slices"

	"postraft/ops/adopt"
	"postraft/ops/api"
)

// maxShownDifferences limits the differences that adopt prints for each table.
const maxShownDifferences = 20

// runVerify implements "postraft adopt --verify". Each argument is TABLE=NAME.
func (c *adoptCommand) runVerify(ctx context.Context, args []string) error {
	var pairs []*adopt.Pair
	for _, arg := range args {
		pair, err := adopt.ParsePair(arg)
		if err != nil {
			return err
		}
		if err := c.checkAliasExists(ctx, pair); err != nil {
			return err
		}
		pairs = append(pairs, pair)
	}
	settings, err := c.readPostfixSettings(ctx)
	if err != nil {
		return err
	}
	if err := adopt.VerifyPairs(ctx, c.postfix, pairs, settings.UTF8()); err != nil {
		return api.Errorf(api.Retry, "%v", err).Advise("see Postfix's log and postraft status for details")
	}

	if c.json {
		if err := c.printJSON(pairs); err != nil {
			return err
		}
	} else {
		for _, pair := range pairs {
			c.printComparison(pair.New, pair.Old, pair.Check, maxShownDifferences)
		}
	}
	if slices.ContainsFunc(pairs, func(pair *adopt.Pair) bool { return !pair.Check.Equal() }) {
		return errDifferent
	}
	return nil
}

// checkAliasExists returns an error if a pair relies on an alias that the agent does not have.
func (c *adoptCommand) checkAliasExists(ctx context.Context, pair *adopt.Pair) error {
	if !pair.NeedsAlias() {
		return nil
	}
	status, err := c.client().Status(ctx)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(status.Aliases, func(alias api.Alias) bool { return alias.Name == pair.Old }) {
		return nil
	}
	return api.Errorf(api.Config, "the agent has no alias for %s", pair.Old).Advise("add it to postraft.cf, and send SIGHUP to the agent")
}

// printComparison prints whether a table answers like the original, with up to limit differences.
func (a *app) printComparison(name, original string, check *adopt.Check, limit int) {
	if check.Equal() && check.Found == 0 {
		a.printWrappedf("%s: %d keys asked of both, none returned a value: nothing to compare, so it rests on the content of the file",
			name, check.Keys)
		return
	}
	if check.Equal() {
		a.printWrappedf("%s: %d keys asked of both: all answers are equal, %d of them a value (%d keys were invented to test \"not found\")",
			name, check.Keys, check.Found, check.Absent)
		return
	}
	if check.Error != "" {
		a.printWrappedf("%s: NOT COMPARED: %s", name, check.Error)
		return
	}

	a.printWrappedf("%s: %d of %d answers DIFFER", name, check.Differ, check.Keys)
	shown := check.Differences[:min(limit, len(check.Differences))]
	for _, difference := range shown {
		a.printWrappedf("    %q: %s says %s, %s says %s", difference.Key, original, difference.Postfix.Quoted(), name, difference.Raft.Quoted())
	}
	if check.Differ > len(shown) {
		a.printWrappedf("    and %d more", check.Differ-len(shown))
	}
	if check.Hint != "" {
		a.printWrappedf("    %s", check.Hint)
	}
}

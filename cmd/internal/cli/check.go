package cli

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"postraft/ops/api"
)

// checkTimeout replaces the default timeout for an audit, which may have to ask a directory about every alias.
const checkTimeout = 10 * time.Minute

// checkCommand implements "postraft check".
type checkCommand struct {
	*app
	offline offlineFlags
	ignored []string
}

func newCheckCommand(a *app) *cobra.Command {
	c := &checkCommand{app: a}
	cmd := &cobra.Command{
		Use:   "check [TABLE...]",
		Short: "Find entries and settings that break mail; exit 1 if there are any",
		Long: `Prints one line for each problem of the site: mail that is lost or diverted, aliases that lead nowhere or form a loop, values that
Postfix misreads, keys that never match, failing sources, and tables that a relay cannot use. Without TABLE it covers all relays, their
local tables and their postraft.cf. What cannot be checked is a problem of the kind "unchecked".

With --offline it reads plain files instead, and needs no agent, no privileges and no postmap. It changes nothing.

Without a problem it exits 0. To accept one problem, write "nocheck: KIND" in the entry's note, or in the comment above it.`,
		Example: `  postraft check
  postraft check --offline
  postraft check --offline --config-dir postfix --tables tables --ignore unchecked`,
		ValidArgsFunction: func(cmd *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
			return a.completeTable(cmd, nil, prefix)
		},
		RunE: a.runE(c.run),
	}
	a.addLocalFlag(cmd)
	flags := cmd.Flags()
	c.offline.addTo(flags)
	flags.StringVar(&c.offline.dirs.Config, "config-dir", "", "with --offline: the `directory` of main.cf (default: Postfix's)")
	flags.StringSliceVar(&c.ignored, "ignore", nil, "leave out the problems of this `kind`; may be repeated")
	return cmd
}

func (c *checkCommand) run(ctx context.Context, tables []string) error {
	for _, kind := range c.ignored {
		if !slices.Contains(api.ProblemKinds(), api.ProblemKind(kind)) {
			return api.Errorf(api.Usage, "--ignore: there is no kind of problem %q", kind).Advise("the kinds are %v", api.ProblemKinds())
		}
	}
	review, err := c.audit(ctx, tables)
	if err != nil {
		return err
	}
	review.Problems = slices.DeleteFunc(review.Problems, func(p api.Problem) bool { return slices.Contains(c.ignored, string(p.Kind)) })

	if c.json {
		if err := c.printJSON(review); err != nil {
			return err
		}
	} else {
		for _, problem := range review.Problems {
			c.printf("%s", oneLine(problem.String()))
		}
	}
	for _, notice := range review.Notices {
		c.warnf("%s", notice)
	}
	if len(review.Problems) > 0 {
		return silentExit(ExitNotFound)
	}
	return nil
}

func (c *checkCommand) audit(ctx context.Context, tables []string) (api.Review, error) {
	if !c.offline.isSet {
		if c.offline.dirs.Config != "" || c.offline.dirs.Tables != "" {
			return api.Review{}, api.Errorf(api.Usage, "--config-dir and --tables need --offline")
		}
		if !c.timeoutGiven {
			c.timeout = checkTimeout
		}
		return c.client().Check(ctx, tables)
	}

	site, err := c.offline.open(ctx)
	if err != nil {
		return api.Review{}, err
	}
	review, err := site.Audit(ctx, tables)
	c.stateAssumptions(site)
	return review, err
}

// Package checkcmd implements the two commands that predict what Postfix does with mail: "postraft check" for a whole site, and
// "postraft route" for one address. Both ask an agent, or with --offline read plain files.
package checkcmd

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/cmderr"
	"postraft/cmd/internal/cli/describe"
	"postraft/cmd/internal/cli/screen"
	"postraft/ops/api"
)

// checkTimeout replaces the default timeout for an audit, which may have to ask a directory about every alias.
const checkTimeout = 10 * time.Minute

type checkCommand struct {
	*app.App
	offline  offlineFlags
	ignored  []string
	isStrict bool
}

// NewCheck returns the command "postraft check".
func NewCheck(a *app.App) *cobra.Command {
	c := &checkCommand{App: a}
	cmd := &cobra.Command{
		Use:   "check [TABLE...]",
		Short: "Find entries and settings that break mail; exit 1 if there are any",
		Long: `Prints the problems of the site: an open relay, settings that stop mail, a forgotten postmap, aliases that lead
nowhere or form a loop, values that Postfix misreads, keys that never match, failing sources, and tables that a relay cannot use. Without
TABLE it covers all relays, their local tables and their postraft.cf.
A terminal gets each cause once, and a pipe one line for each problem.

With --offline it reads plain files instead, and needs no agent and no privileges. It changes nothing. It detects whether the directory is
this host's live configuration or a checkout. It skips what it cannot read, such as SQL tables or the accounts of another host.

Without a problem it exits 0, and on a terminal says what it has checked. Untidy settings, and tables that it may not read or cannot
list, are warnings, and fail only with --strict. But a node that does not answer, a file that cannot be parsed, and the raft tables of a
checkout without --tables are problems of the kind "unchecked". To accept one problem, write "nocheck: KIND" in the entry's note, or in
the comment above it.`,
		Example: `  postraft check
  postraft check --offline
  postraft check --offline --config-dir postfix --tables tables --strict`,
		ValidArgsFunction: func(cmd *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
			return a.CompleteTable(cmd, nil, prefix)
		},
		RunE: a.RunE(c.run),
	}
	a.AddLocalFlag(cmd)
	flags := cmd.Flags()
	c.offline.addTo(flags)
	flags.StringVar(&c.offline.dirs.Config, "config-dir", "", "with --offline: the `directory` of main.cf (default: Postfix's)")
	flags.StringSliceVar(&c.ignored, "ignore", nil, "leave out the problems of this `kind`; may be repeated")
	flags.BoolVar(&c.isStrict, "strict", false, "also fail for untidy settings, and for tables that cannot be read")
	return cmd
}

func (c *checkCommand) run(ctx context.Context, tables []string) error {
	for _, kind := range c.ignored {
		if !slices.Contains(api.ProblemKinds(), api.ProblemKind(kind)) {
			return api.Errorf(api.Usage, "--ignore: there is no kind of problem %q", kind).Advise("the kinds are %v", api.ProblemKinds())
		}
	}
	audit := c.auditCluster
	if c.offline.isSet {
		audit = c.auditFiles
	}
	review, err := audit(ctx, tables)
	if err != nil {
		return err
	}

	c.WarnOfEach(review.Notices)
	if err := c.printReview(review); err != nil {
		return err
	}
	if len(review.Problems) > 0 {
		return cmderr.SilentExit(api.ExitNotFound)
	}
	if review.Checked == nil || c.JSON || !screen.IsTerminal(c.Stdout) {
		return nil
	}
	return c.printSummary(ctx, review, tables)
}

func (c *checkCommand) auditCluster(ctx context.Context, tables []string) (api.Review, error) {
	if c.offline.dirs.Config != "" || c.offline.dirs.Tables != "" {
		return api.Review{}, api.Errorf(api.Usage, "--config-dir and --tables need --offline")
	}
	c.Timeout = c.TimeoutOr(checkTimeout)
	stop := c.ShowElapsed("checking the relays")
	review, err := c.Client().Check(ctx, tables)
	stop()
	if api.HasKind(err, api.NoAgent) && c.APIURL == "" {
		failure := api.Classify(err)
		return api.Review{}, failure.Advise("to check this host without one, add --offline; otherwise %s", failure.Next)
	}
	return c.applyFlags(review), cmderr.AsMissingTable(err)
}

func (c *checkCommand) auditFiles(ctx context.Context, tables []string) (api.Review, error) {
	site, err := c.offline.open(ctx)
	if err != nil {
		if syntaxError := api.Classify(err).Review; syntaxError != nil {
			return *syntaxError, nil // Nothing else was checked, so --ignore must not hide it.
		}
		return api.Review{}, err
	}
	stop := c.ShowElapsed("checking the files")
	review, err := site.Audit(ctx, tables)
	stop()
	if err != nil {
		return api.Review{}, err
	}
	review = c.applyFlags(review)

	// cron mails any output, so a relay without findings stays silent.
	if site.IsCheckout() || len(review.Problems)+len(review.Remarks) > 0 || c.JSON || screen.IsTerminal(c.Stdout) {
		stateAssumptions(c.App, site)
	}
	return review, nil
}

// applyFlags applies --ignore and --strict.
func (c *checkCommand) applyFlags(review api.Review) api.Review {
	isIgnored := func(p api.Problem) bool { return slices.Contains(c.ignored, string(p.Kind)) }
	review.Problems = slices.DeleteFunc(review.Problems, isIgnored)
	review.Remarks = slices.DeleteFunc(review.Remarks, isIgnored)
	if c.isStrict {
		review.Problems = append(review.Problems, review.Remarks...)
		review.Remarks = nil
	}
	return review
}

func (c *checkCommand) printReview(review api.Review) error {
	if c.JSON {
		return c.PrintJSON(review)
	}
	remarks := review.Remarks
	if c.offline.isSet {
		remarks = remarks.Faults() // The assumptions have already named what is unchecked.
	}
	if c.ShowsConfirmations() && len(remarks) > 0 {
		c.PrintWarning(describe.FormatProblems(c.Stderr, "Warning", describe.GroupProblems(remarks)) + "\n")
	} else {
		for _, remark := range remarks {
			c.Warnf("%s", remark)
		}
	}
	if screen.IsTerminal(c.Stdout) && len(review.Problems) > 0 {
		c.Printf("%s", describe.FormatProblems(c.Stdout, "Problem", describe.GroupProblems(review.Problems)))
	} else {
		for _, problem := range review.Problems {
			c.PrintItem("", problem.String())
		}
	}
	return nil
}

package checkcmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/cmderr"
	"postraft/cmd/internal/cli/describe"
	"postraft/cmd/internal/cli/screen"
	"postraft/ops/api"
	"postraft/ops/route"
	"postraft/ops/route/conf"
)

// maxListedCopies is how many destinations route prints without --verbose.
const maxListedCopies = 10

type routeCommand struct {
	*app.App
	mail       route.Mail
	assumePass bool
	expected   string
	offline    offlineFlags
}

// NewRoute returns the command "postraft route".
func NewRoute(a *app.App) *cobra.Command {
	c := &routeCommand{App: a}
	cmd := &cobra.Command{
		Use:   "route ADDRESS",
		Short: "Trace how Postfix would handle a recipient",
		Long: `Traces how a relay's Postfix would handle a message for ADDRESS: restrictions, address rewriting, aliases and transports.
No mail is sent. Exits 0 if the recipient is accepted, 1 if it is rejected, and 75 if it is deferred or the outcome is unknown.

With --expect, it exits 0 if the result is the expected one, and otherwise 1. Checks that it cannot evaluate are assumed to pass. If
the address has several recipients, "delivered" must hold for all of them, whereas one is enough for "bounced", "deferred" and
"discarded". With --offline it reads plain files, as "postraft check" does.`,
		Example: `  postraft route info@example.com
  postraft route info@example.com --from bob@example.net --client 192.0.2.7 --on mx2
  postraft route info@example.com --offline --expect ann@example.com`,
		Args: app.ExactArgs(1),
		RunE: a.RunE(c.run),
	}
	a.AddLocalFlag(cmd)
	flags := cmd.Flags()
	flags.StringVar(&c.mail.From, "from", "", "`address` of the sender, or <> for a bounce (default: skip sender checks)")
	flags.StringVar(&c.mail.Client, "client", "", "`IP` or NAME[IP] of the client (default: a client outside mynetworks)")
	flags.StringVar(&c.mail.Helo, "helo", "", "HELO `name` of the client (default: skip HELO checks)")
	flags.StringVar(&c.mail.Login, "login", "", "SASL login `name` of the client (default: not logged in)")
	flags.StringVar(&c.mail.Service, "service", "", "`name` of a service in master.cf, such as submission (default: port 25)")
	flags.StringVar(&c.mail.ConfigDir, "config-dir", "", "configuration `directory` of the Postfix instance (default: the agent's)")
	flags.StringVar(&c.mail.Node, "on", "", "trace on this `node` (default: this one, or another if this one has no Postfix)")
	flags.StringVar(&c.expected, "expect", "", "exit 0 only for this `result`: "+expectableResults)
	c.offline.addTo(flags)
	flags.BoolVar(&c.assumePass, "assume-pass", false, "choose the exit code as if all checks that were not evaluated pass")
	flags.BoolVarP(&c.Verbose, "verbose", "v", false, "explain every step and assumption, and list every member of a large alias")
	return cmd
}

func (c *routeCommand) run(ctx context.Context, args []string) error {
	c.mail.To = args[0]
	var isExpected expectation
	if c.expected != "" {
		// A mistyped value must fail before the trace, which may take long.
		var err error
		isExpected, err = parseExpectation(c.expected)
		if err != nil {
			return err
		}
	}
	if c.mail.ConfigDir != "" {
		dir, err := filepath.Abs(c.mail.ConfigDir)
		if err != nil {
			return err
		}
		c.mail.ConfigDir = dir
	}

	trace, err := c.trace(ctx)
	if err != nil {
		return err
	}
	if c.JSON {
		if err := c.PrintJSON(trace); err != nil {
			return err
		}
	} else {
		c.printTrace(trace)
	}

	if isExpected != nil {
		if isExpected(trace) {
			return nil
		}
		c.Warnf("%s: expected %s, but: %s", screen.OneLine(c.mail.To), screen.OneLine(c.expected), screen.OneLine(trace.Verdict))
		return cmderr.ErrDifferent
	}
	outcome := trace.Outcome
	if c.assumePass {
		outcome = trace.Result
	}
	switch outcome {
	case route.Accepted:
		return nil
	case route.Rejected:
		return cmderr.ErrNotFound
	default:
		return cmderr.ErrUndecided
	}
}

func (c *routeCommand) trace(ctx context.Context) (route.Result, error) {
	switch {
	case !c.offline.isSet && c.offline.dirs.Tables != "":
		return route.Result{}, api.Errorf(api.Usage, "--tables needs --offline")
	case !c.offline.isSet:
		return c.Client().Route(ctx, c.mail)
	case c.mail.Node != "":
		return route.Result{}, api.Errorf(api.Usage, "--on needs an agent, so it does not go with --offline")
	}

	c.offline.dirs.Config = c.mail.ConfigDir
	site, err := c.offline.open(ctx)
	if err != nil {
		return route.Result{}, err
	}
	trace, err := site.Trace(c.mail)
	stateAssumptions(c.App, site)
	return trace, err
}

// printTrace prints the verdict, the destinations and the entries that decided them. With --verbose it explains every step.
func (c *routeCommand) printTrace(trace route.Result) {
	c.printLine("%s", c.headline(trace))
	if trace.Reply != "" && !strings.HasPrefix(trace.Reply, "2") {
		c.printLine("    %s", trace.Reply)
	}
	c.printDestinations(trace.FailuresFirst())
	for _, remark := range trace.Remarks {
		c.PrintBlankLine()
		c.printLine("%s", remark)
	}
	c.printProblems(trace.Problems)

	// The last line has the strict outcome, which decides the exit code and which scripts look for.
	if !c.Verbose {
		c.printEntries(trace.Steps)
		c.PrintBlankLine()
		c.printOutcome(trace)
		return
	}
	c.printConditions(trace.Conditions)
	c.printSteps(trace.Steps)
	c.PrintBlankLine()
	c.printLine("%s", trace.Assumes)
	c.printLine("%s: %s", trace.Outcome, trace.Summary)
}

// headline returns the verdict, but not as a certainty if the strict outcome is unknown.
func (c *routeCommand) headline(trace route.Result) string {
	if c.assumePass || c.expected != "" || trace.Outcome != route.Unknown || trace.Result == route.Unknown || trace.Verdict == "" {
		return trace.Verdict
	}
	return "If the checks pass that only a real message can show: " + strings.ToLower(trace.Verdict[:1]) + trace.Verdict[1:]
}

// printOutcome prints the last line, which names the checks that were not evaluated. To a person, the form for scripts would read like a
// second verdict.
func (c *routeCommand) printOutcome(trace route.Result) {
	var checks []string
	for _, condition := range trace.Conditions {
		if !slices.Contains(checks, condition.Check) {
			checks = append(checks, condition.Check)
		}
	}
	switch {
	case len(checks) == 0:
		c.printLine("%s: -v shows every step", trace.Outcome)
	case screen.IsTerminal(c.Stdout):
		c.printLine("These rules were not checked, and could change the result: %s.", strings.Join(checks, ", "))
		c.printLine("%s", adviseOptions(c.mail, trace.Conditions))
	default:
		c.printLine("%s: unless %s decides otherwise; -v shows every step", trace.Outcome, strings.Join(checks, " or "))
	}
}

// adviseOptions returns a sentence with the options that were not given, and with which more checks could be evaluated.
func adviseOptions(mail route.Mail, conditions []route.Condition) string {
	isNeeded := map[route.Input]bool{}
	for _, condition := range conditions {
		isNeeded[condition.Needs] = true
	}
	var options []string
	if isNeeded[route.InputSender] && mail.From == "" {
		options = append(options, "--from")
	}
	if isNeeded[route.InputClient] && mail.Client == "" {
		options = append(options, "--client")
	}
	if isNeeded[route.InputHelo] && mail.Helo == "" {
		options = append(options, "--helo")
	}
	if len(options) == 0 {
		return "Add -v to see why."
	}
	return "Add -v to see why, or describe the sender with " + strings.Join(options, " and ") + "."
}

// printEntries prints each entry that has changed the way of the message once. A list of valid domains or recipients has not.
func (c *routeCommand) printEntries(steps []route.Step) {
	var printed []string
	for _, step := range steps {
		isList := step.Parameter == "mydestination" || strings.HasSuffix(step.Parameter, "_domains") ||
			strings.HasSuffix(step.Parameter, "_recipient_maps")
		line := fmt.Sprintf("%s: %s, %s", step.Parameter, step.Table, describeStepMatch(step))
		if !step.Found || step.Detail || isList && !step.Decisive || slices.Contains(printed, line) {
			continue
		}
		if len(printed) == 0 {
			c.PrintBlankLine()
			c.printLine("Decided by:")
		}
		printed = append(printed, line)
		c.printLine("    %s", line)
	}
}

// printDestinations lists the copies. The verdict has given the reason if there is only one.
func (c *routeCommand) printDestinations(destinations []route.Destination) {
	listed := destinations
	if !c.Verbose && len(listed) > maxListedCopies {
		listed = listed[:maxListedCopies-1]
	}
	for _, dest := range listed {
		line := dest.Address
		if dest.Transport != "" {
			line += " by " + dest.Transport
		}
		switch {
		case len(destinations) == 1:
		case dest.Status != route.StatusDelivered:
			line += fmt.Sprintf(" (%s: %s)", dest.Status, dest.Reason)
		case dest.Cause != "" || strings.HasPrefix(dest.Transport, "local:"):
			line += " (" + dest.Reason + ")"
		}
		c.printLine("    %s", line)
	}

	rest := destinations[len(listed):]
	if len(rest) > 0 {
		c.printLine("    and %d more: %s (-v lists them)", len(rest), countStatuses(rest))
	}
}

// countStatuses returns a phrase such as "2 bounced, 480 delivered".
func countStatuses(destinations []route.Destination) string {
	counts := make(map[route.Status]int)
	for _, dest := range destinations {
		counts[dest.Status]++
	}
	var parts []string
	for _, status := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%d %s", counts[status], status))
	}
	return strings.Join(parts, ", ")
}

func (c *routeCommand) printConditions(conditions []route.Condition) {
	if len(conditions) == 0 {
		return
	}
	c.PrintBlankLine()
	c.printLine("These checks were not evaluated, and could change the result:")
	for _, condition := range conditions {
		name := condition.Check
		if condition.Parameter != "" && condition.Parameter != condition.Check {
			name += " in " + condition.Parameter
		}
		c.printLine("    %s: %s", name, condition.Why)
	}
}

func (c *routeCommand) printProblems(problems []conf.Problem) {
	if len(problems) == 0 {
		return
	}
	c.PrintBlankLine()
	c.printLine("Problems in the configuration:")
	for _, problem := range problems {
		c.printLine("    %s: %s", problem.Kind, problem.Message)
		c.printLine("      hint: %s", problem.Hint)
	}
}

func (c *routeCommand) printSteps(steps []route.Step) {
	if len(steps) > 0 {
		c.PrintBlankLine()
	}
	for i, step := range steps {
		explanation := step.Why
		if step.Parameter != "" {
			explanation = step.Parameter + ": " + step.Why
		}
		c.printLine("%2d. %s", i+1, explanation)
		if step.Found {
			c.printLine("      %s, %s", step.Table, describeStepMatch(step))
		}
	}
}

// printLine prints text from tables, which may contain control characters, as one line. Only a terminal gets it wrapped.
func (c *routeCommand) printLine(format string, args ...any) {
	c.PrintWrapped(screen.OneLine(fmt.Sprintf(format, args...)))
}

// describeStepMatch names the key or rule that has matched, and its last change if that is known.
func describeStepMatch(step route.Step) string {
	entry := step.Entry
	if entry == nil {
		return "key " + step.Key
	}

	var match string
	switch {
	case entry.Line > 0:
		match = fmt.Sprintf("line %d: %s", entry.Line, entry.Rule)
	case entry.Rule != "":
		match = "rule " + entry.Rule
	case entry.Key != "":
		match = "key " + entry.Key
	default:
		match = "key " + step.Key
	}
	if entry.Changed.IsZero() {
		return match
	}
	return fmt.Sprintf("%s, changed %s on %s", match, screen.TimeOrDash(entry.Changed), describe.Author(entry.Node, cmp.Or(entry.Token, entry.User)))
}

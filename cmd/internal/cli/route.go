package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"postraft/ops/route"
)

// routeCommand implements "postraft route".
type routeCommand struct {
	*app
	mail route.Mail
}

func newRouteCommand(a *app) *cobra.Command {
	c := &routeCommand{app: a}
	cmd := &cobra.Command{
		Use:   "route ADDRESS",
		Short: "Trace how this relay's Postfix would handle a recipient; exit 0 if accepted, 1 if rejected, else 75",
		Args:  exactArgs(1),
		RunE:  a.runE(c.run),
	}
	a.addLocalFlag(cmd)
	cmd.Flags().StringVar(&c.mail.From, "from", "", "`address` of the sender, or <> for a bounce (default: skip sender checks)")
	cmd.Flags().StringVar(&c.mail.Client, "client", "", "`IP` or NAME[IP] of the client (default: a client outside mynetworks)")
	return cmd
}

func (c *routeCommand) run(ctx context.Context, args []string) error {
	c.mail.To = args[0]
	trace, err := c.client().Route(ctx, c.mail)
	if err != nil {
		return err
	}
	if c.json {
		if err := c.printJSON(trace); err != nil {
			return err
		}
	} else {
		c.printTrace(trace)
	}

	switch trace.Outcome {
	case route.Accepted:
		return nil
	case route.Rejected:
		return errNotFound
	default:
		return errUndecided
	}
}

// printTrace prints the assumptions, the numbered steps, and the outcome.
func (c *routeCommand) printTrace(trace route.Result) {
	c.printLine("%s", trace.Assumes)
	c.printBlankLine()
	for i, step := range trace.Steps {
		explanation := step.Why
		if step.Parameter != "" {
			explanation = step.Parameter + ": " + step.Why
		}
		c.printLine("%2d. %s", i+1, explanation)
		if step.Found {
			c.printLine("      %s, %s", step.Table, describeStepMatch(step))
		}
	}

	c.printBlankLine()
	c.printLine("%s: %s", trace.Outcome, trace.Summary)
	if trace.Reply != "" && len(trace.Recipients) == 0 {
		c.printLine("    %s", trace.Reply)
	}
	for _, recipient := range trace.Recipients {
		if recipient.Transport == "" {
			c.printLine("    %s", recipient.Address)
		} else {
			c.printLine("    %s by %s", recipient.Address, recipient.Transport)
		}
	}
}

// printLine prints text from tables, which may contain control characters, as one line.
func (c *routeCommand) printLine(format string, args ...any) {
	c.printf("%s", oneLine(fmt.Sprintf(format, args...)))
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
	case entry.Key != "":
		match = "key " + entry.Key
	default:
		match = "key " + step.Key
	}
	if entry.Changed.IsZero() {
		return match
	}
	return fmt.Sprintf("%s, changed %s on %s", match, timeOrDash(entry.Changed), formatAuthor(entry.Node, entry.Token))
}

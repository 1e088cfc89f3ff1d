package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"postraft/ops/route"
)

func (a *app) routeCmd() *cobra.Command {
	var mail route.Mail
	cmd := &cobra.Command{
		Use:   "route ADDRESS",
		Short: "Tell what this relay's Postfix would do with a mail; exit 0 accepted, 1 rejected, else 75",
		Args:  argCount(1, 1),
		RunE: action(func(ctx context.Context, args []string) error {
			mail.To = args[0]
			r, err := a.client().Route(ctx, mail)
			if err != nil {
				return err
			}
			if err := a.answer(r, "%s", routeText(r)); err != nil || r.Outcome == route.Accepted {
				return err
			}
			if r.Outcome == route.Rejected {
				return errQuiet
			}
			return errQuietLater
		}),
	}
	cmd.Flags().StringVar(&mail.From, "from", "", "the sender's `address`, or <> for a bounce (default: senders are not checked)")
	cmd.Flags().StringVar(&mail.Client, "client", "", "the client's `IP`, or NAME[IP] (default: a client outside mynetworks)")
	return a.withLocal(cmd)
}

// routeText returns the steps and the outcome for a terminal.
func routeText(r route.Result) string {
	lines := []string{oneLine("%s", r.Assumes), ""}
	add := func(format string, args ...any) { lines = append(lines, oneLine(format, args...)) }
	for i, s := range r.Steps {
		add("%2d. %s", i+1, strings.TrimPrefix(s.Parameter+": "+s.Why, ": "))
		if !s.Found {
			continue
		}
		e, by := cmp.Or(s.Entry, &route.Entry{}), ""
		if by = "key " + cmp.Or(e.Key, s.Key); e.Line > 0 {
			by = fmt.Sprintf("line %d: %s", e.Line, e.Rule)
		}
		if !e.Changed.IsZero() {
			by += fmt.Sprintf(", changed %s on %s", timeOrDash(e.Changed), madeBy(e.Node, e.Token))
		}
		add("      %s, %s", s.Table, by)
	}
	add("")
	add("%s: %s", r.Outcome, r.Summary)
	if r.Reply != "" && len(r.Recipients) == 0 {
		add("    %s", r.Reply)
	}
	for _, to := range r.Recipients {
		add("    %s", strings.TrimSuffix(to.Address+" by "+to.Transport, " by "))
	}
	return strings.Join(lines, "\n")
}

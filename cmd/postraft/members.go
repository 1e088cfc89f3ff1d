package main

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/cluster"
	"postraft/cluster/trust"
)

func (a *app) membersCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "members",
		Short: "List the members of the cluster",
		Args:  argCount(0, 0),
		RunE: action(func(ctx context.Context, _ []string) error {
			members, err := a.client().Members(ctx)
			if err != nil {
				return err
			}
			if a.json {
				return printJSON(a.out, members)
			}
			return a.printMembers(members)
		}),
	}
}

func (a *app) printMembers(members []cluster.Member) error {
	rows := [][]any{{"NAME", "ROLE", "LEADER", "ALIVE", "APPLIED", "ADDRESS", "VERSION", "ID"}}
	if slices.ContainsFunc(members, func(m cluster.Member) bool { return m.Zone != "" }) {
		rows[0] = append(rows[0], "ZONE")
	}
	var warnings strings.Builder
	for _, m := range members {
		leader := ""
		if m.Leader {
			leader = "leader"
		}
		row := []any{m.Name, m.Role, leader, m.Alive, m.AppliedIndex, m.Address, m.Version, m.ID, m.Zone}
		rows = append(rows, row[:len(rows[0])])
		if m.Fault != "" {
			fmt.Fprintf(&warnings, "WARNING: %s\n", m.Fault)
		}
	}
	if err := columns(a.out, rows); err != nil {
		return err
	}
	_, err := fmt.Fprint(a.out, &warnings)
	return err
}

func (a *app) joinCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "join HOST[:PORT]...",
		Short: "Make the node on this host join a cluster",
		Long: `Makes the node on this host join the cluster of the members at these gossip addresses (port 7951 unless
given) and waits until it is ready. One member that answers is enough.`,
		Args: argCount(1, math.MaxInt),
		RunE: action(func(ctx context.Context, args []string) error {
			c := a.client()
			if err := c.Join(ctx, args); err != nil {
				return err
			}
			s, err := a.waitStatus(ctx, c, func(s api.Status) bool { return s.Ready && s.Leader != "" })
			if err != nil {
				return err
			}
			if !s.Ready || s.Leader == "" {
				return api.Errorf(api.Retry, "the node has joined but is not ready yet: %s", s.NotReady).
					Advise("it goes on by itself; see: postraft status")
			}
			return a.answer(s, "%s belongs to the cluster of %s, led by %s", s.Name, strings.Join(s.Voters, ", "), s.Leader)
		}),
	}
}

// waitStatus asks for the status until wanted returns true. After --timeout it returns the last status, without an
// error.
func (a *app) waitStatus(ctx context.Context, c *client.Client, wanted func(api.Status) bool) (api.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	for {
		s, err := c.Status(context.WithoutCancel(ctx))
		if err != nil || wanted(s) {
			return s, err
		}
		select {
		case <-ctx.Done():
			return s, nil
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func (a *app) leaveCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "leave",
		Short: "End the membership of the node on this host for good",
		Long: `Ends the membership of the node on this host: leadership is handed over, its vote and membership end, and then
its agent stops. It starts only with --reset again. To stop a node for a while, stop its agent: it stays a member.`,
		Args: argCount(0, 0),
		RunE: action(func(ctx context.Context, _ []string) error {
			c := a.client()
			s, err := c.Status(ctx)
			if err != nil {
				return err
			}
			if err := c.Leave(ctx); err != nil {
				return err
			}
			return a.answer(map[string]string{"left": s.Name}, "%s has left the cluster; its agent stops", s.Name)
		}),
	}
}

func (a *app) removeCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "remove NAME|ID",
		Short: "End the membership of a node that will not come back",
		Args:  argCount(1, 1),
		RunE: action(func(ctx context.Context, args []string) error {
			if err := a.client().Remove(ctx, args[0]); err != nil {
				return err
			}
			return a.answer(map[string]string{"removed": args[0]}, "%s is no member any more", args[0])
		}),
	}
}

func (a *app) transferCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "transfer-leader [NAME|ID]",
		Short: "Hand leadership over, to a node or to any",
		Args:  argCount(0, 1),
		RunE: action(func(ctx context.Context, args []string) error {
			c := a.client()
			before, err := c.Status(ctx)
			if err != nil {
				return err
			}
			name := ""
			if len(args) > 0 {
				name = args[0]
			}
			if err := c.TransferLeader(ctx, name); err != nil {
				return err
			}
			done := func(s api.Status) bool {
				if name != "" {
					return s.Leader == trust.NameOf(name)
				}
				// The term tells a new leader from the previous one if both have the same name.
				return s.Leader != "" && (s.Leader != before.Leader || s.Term != before.Term)
			}
			s, err := a.waitStatus(ctx, c, done)
			if err != nil {
				return err
			}
			if !done(s) {
				return api.Errorf(api.Retry, "the transfer of leadership is not complete; the leader is %q",
					s.Leader).Advise("see: postraft status")
			}
			return a.answer(map[string]string{"leader": s.Leader}, "%s leads", s.Leader)
		}),
	}
}

package cli

import (
	"context"
	"math"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"postraft/cluster"
	"postraft/cluster/trust"
	"postraft/ops/api"
)

// The JSON results of the commands that change the membership or the leader.
type (
	removeResult struct {
		Removed string `json:"removed"`
	}
	transferResult struct {
		Leader string `json:"leader"`
	}
)

func newMembersCommand(a *app) *cobra.Command {
	var byPostfix bool
	cmd := &cobra.Command{
		Use:     "members",
		Short:   "List the members of the cluster",
		Example: "  postraft members\n  postraft members --postfix",
		Args:    exactArgs(0),
		RunE: a.runE(func(ctx context.Context, _ []string) error {
			if byPostfix {
				return a.runRelays(ctx)
			}
			return a.runMembers(ctx)
		}),
	}
	cmd.Flags().BoolVar(&byPostfix, "postfix", false, "group the relays by their Postfix configuration, and show what differs")
	return cmd
}

func (a *app) runMembers(ctx context.Context) error {
	members, err := a.client().Members(ctx)
	if err != nil {
		return err
	}
	if a.json {
		return a.printJSON(members)
	}
	a.printMembers(members)
	return nil
}

// printMembers prints one row for each member, followed by their faults.
func (a *app) printMembers(members []cluster.Member) {
	hasZones := slices.ContainsFunc(members, func(member cluster.Member) bool { return member.Zone != "" })
	headings := []string{"NAME", "ROLE", "LEADER", "ALIVE", "APPLIED", "ADDRESS", "VERSION", "ID"}
	if hasZones {
		headings = append(headings, "ZONE")
	}
	g := newGrid(headings...)
	for _, m := range members {
		cells := []any{m.Name, m.Role, leaderCell(m), m.Alive, m.AppliedIndex, m.Address, m.Version, m.ID}
		if hasZones {
			cells = append(cells, m.Zone)
		}
		g.add(cells...)
	}
	a.printGrid(g)

	for _, member := range members {
		if member.Fault != "" {
			a.printf("WARNING: %s", member.Fault)
		}
	}
}

// leaderCell returns the text of the column LEADER.
func leaderCell(member cluster.Member) string {
	if member.Leader {
		return "leader"
	}
	return ""
}

func newJoinCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "join HOST[:PORT]...",
		Short: "Join this node to a cluster",
		Long: `Joins the node on this host to the cluster of the members at these gossip addresses, and waits until it is ready.
The default port is 7951. One reachable member is enough.`,
		Example: "  postraft join mx1.example.com mx2.example.com",
		Args:    rangeArgs(1, math.MaxInt),
		RunE:    a.runE(a.runJoin),
	}
}

func (a *app) runJoin(ctx context.Context, addresses []string) error {
	agent := a.client()
	if err := agent.Join(ctx, addresses); err != nil {
		return err
	}
	isReady := func(status api.Status) bool {
		return status.Ready && status.Leader != ""
	}
	status, err := a.waitForStatus(ctx, agent, isReady)
	if err != nil {
		return err
	}
	if !isReady(status) {
		return api.Errorf(api.Retry, "the node has joined but is not ready yet: %s", status.NotReady).
			Advise("it continues to catch up; see: postraft status")
	}
	return a.printResult(status, "%s belongs to the cluster of %s, led by %s",
		status.Name, strings.Join(status.Voters, ", "), status.Leader)
}

func newRemoveCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "remove NAME|ID",
		Short: "Remove a node that is permanently down",
		Long: `Removes a node that is permanently down from the cluster. If several members have the same name, give the ID that
"postraft members" shows. To remove a running node, run "postraft leave" on it.`,
		Example: "  postraft remove mx3",
		Args:    exactArgs(1),
		RunE:    a.runE(a.runRemove),
	}
}

func (a *app) runRemove(ctx context.Context, args []string) error {
	member := args[0]
	if err := a.client().Remove(ctx, member); err != nil {
		return err
	}
	return a.printResult(removeResult{Removed: member}, "%s is no member any more", member)
}

func newTransferLeaderCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:     "transfer-leader [NAME|ID]",
		Short:   "Transfer the leadership to another voter",
		Long:    `Transfers the leadership to the given voter. Without an argument, the leader chooses its successor.`,
		Example: "  postraft transfer-leader mx2",
		Args:    rangeArgs(0, 1),
		RunE:    a.runE(a.runTransferLeader),
	}
}

func (a *app) runTransferLeader(ctx context.Context, args []string) error {
	var target string
	if len(args) > 0 {
		target = args[0]
	}
	agent := a.client()
	before, err := agent.Status(ctx)
	if err != nil {
		return err
	}
	if err := agent.TransferLeader(ctx, target); err != nil {
		return err
	}

	isTransferred := func(status api.Status) bool {
		if target != "" {
			return status.Leader == trust.NameOf(target)
		}
		// The term distinguishes the new leader from the previous one if both have the same name.
		return status.Leader != "" && (status.Leader != before.Leader || status.Term != before.Term)
	}
	status, err := a.waitForStatus(ctx, agent, isTransferred)
	if err != nil {
		return err
	}
	if !isTransferred(status) {
		return api.Errorf(api.UnknownOutcome, "the transfer was accepted, but this node reports %q as the leader", status.Leader).
			Because(api.ReasonMembersUnconfirmed)
	}
	return a.printResult(transferResult{Leader: status.Leader}, "%s leads", status.Leader)
}

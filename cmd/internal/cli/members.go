package cli

import (
	"context"
	"math"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"postraft/cluster"
	"postraft/cluster/trust"
	"postraft/cmd/internal/cli/hint"
	"postraft/cmd/internal/setup"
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
		Use:   "members [list]",
		Short: "List the members of the cluster",
		Long: `Lists the members of the cluster. A new node is a nonvoter at first. It gets a vote automatically once it has been
healthy for a few seconds, unless it runs with --nonvoter or the cluster has enough voters.

To add a node, use "postraft invite" or "postraft join". To remove one, use "postraft leave" or "postraft remove".`,
		Example:   "  postraft members\n  postraft members --postfix",
		Args:      checkMembersArgs,
		ValidArgs: []string{"list"},
		RunE: a.runE(func(ctx context.Context, _ []string) error {
			if byPostfix {
				return a.runRelays(ctx)
			}
			return a.runMembers(ctx)
		}),
	}
	cmd.Flags().BoolVar(&byPostfix, "postfix", false, "group the relays by their Postfix configuration, and show what differs")
	a.addVerboseFlag(cmd, "the IDs and the applied raft indexes")
	return cmd
}

// checkMembersArgs accepts "members list", which people expect from "table list" and "token list".
func checkMembersArgs(cmd *cobra.Command, args []string) error {
	if len(args) == 0 || slices.Equal(args, []string{"list"}) {
		return nil
	}
	unknown := unknownCommandError(cmd, strings.Join(args, " "))
	unknown.hint = hint.ForMembersCommand(args[0])
	return unknown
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
	if a.wantsShortForm() {
		g.dropColumns("APPLIED", "ID")
	}
	a.printFittedGrid(g)
	if a.wantsShortForm() {
		a.printBlankLine()
		a.printWrapped("Changes can be saved while more than half of the voters are alive.")
	}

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
		Long: `Joins the running agent on this host to the cluster of the members at these addresses, and waits until it is ready.
Give a member's gossip address, whose default port is 7951, or the address that "postraft members" shows. One reachable member is enough.

The cluster must exist already. To form one, see "postraft init --help" or "postraft agent --help".`,
		Example: "  postraft join mx1.example.com mx2.example.com",
		Args:    cobra.MatchAll(rangeArgs(1, math.MaxInt), refuseInvitation),
		RunE:    a.runE(a.runJoin),
	}
}

// refuseInvitation rejects an invitation that is given instead of an address. An invitation contains the cluster secret, and the error
// for a host name that cannot be resolved would repeat it.
func refuseInvitation(_ *cobra.Command, args []string) error {
	if slices.ContainsFunc(args, setup.ContainsInvitation) {
		return &usageError{
			text: "this command takes the address of a member",
			hint: `to use an invitation, paste it into "postraft init --join -"`,
		}
	}
	return nil
}

func (a *app) runJoin(ctx context.Context, addresses []string) error {
	agent := a.client()
	if err := agent.Join(ctx, addresses); err != nil {
		return explainJoinError(err, addresses)
	}
	isReady := func(status api.Status) bool {
		return status.Ready && status.Leader != ""
	}
	status, err := a.waitForStatus(ctx, agent, isReady)
	if err != nil {
		return err
	}

	done := confirmationf("Node %s has joined. The members are %s.", status.Name, listMemberNames(status))
	isOnlySelf := areOwnAddresses(ctx, addresses, status.Gossip)
	switch {
	case isOnlySelf && !isReady(status):
		return ownAddressError(addresses[0])
	case !isReady(status):
		return unfinishedJoinError(status)
	case isOnlySelf:
		// This is no error, because a script may run the same command on every node.
		done = confirmationf("Nothing was changed, because %s is this node's own address. %s", addresses[0], asHint(joinAnotherNode))
		if !a.showsConfirmations() {
			a.warnf("%v", ownAddressError(addresses[0]))
		}
	}
	return a.printChange(done, status, "%s belongs to the cluster of %s, led by %s", status.Name, strings.Join(status.Voters, ", "), status.Leader)
}

// unfinishedJoinError explains why a node that has reached another agent is not ready.
func unfinishedJoinError(status api.Status) error {
	if status.Leader == "" && len(status.Warnings) > 0 {
		// The agent lists the lack of a cluster or of a leader first, together with its advice.
		return api.Errorf(api.Retry, "%s", status.Warnings[0])
	}
	return api.Errorf(api.Retry, "the node has joined, but is still fetching the tables").
		Advise("to follow its progress, run: postraft status")
}

// listMemberNames returns a list such as "mx1 (leader), mx2, mx3".
func listMemberNames(status api.Status) string {
	names := slices.Concat(status.Alive, status.Failed)
	slices.Sort(names)
	if i := slices.Index(names, status.Leader); i >= 0 {
		names[i] += " (leader)"
	}
	return strings.Join(names, ", ")
}

func newRemoveCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "remove NAME|ID",
		Short: "Remove a node that is permanently down",
		Long: `Removes a node that is permanently down from the cluster. If several members have the same name, give the ID that
"postraft members --verbose" shows. To remove a running node, run "postraft leave" on it.`,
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
	done := confirmationf("Removed node %s from the cluster.", member)
	return a.printChange(done, removeResult{Removed: member}, "%s is no member any more", member)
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
	done := confirmationf("Node %s is now the leader.", status.Leader)
	return a.printChange(done, transferResult{Leader: status.Leader}, "%s leads", status.Leader)
}

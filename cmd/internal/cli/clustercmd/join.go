package clustercmd

import (
	"context"
	"math"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/cmderr"
	"postraft/cmd/internal/cli/screen"
	"postraft/cmd/internal/setup"
	"postraft/ops/api"
)

// NewJoin returns the command "postraft join".
func NewJoin(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "join HOST[:PORT]...",
		Short: "Join this node to a cluster",
		Long: `Joins the running agent on this host to the cluster of the members at these addresses, and waits until it is ready.
Give a member's gossip address, whose default port is 7951, or the address that "postraft members" shows. One reachable member is enough.

The cluster must exist already. To form one, see "postraft init --help" or "postraft agent --help".`,
		Example: "  postraft join mx1.example.com mx2.example.com",
		Args:    cobra.MatchAll(app.RangeArgs(1, math.MaxInt), refuseInvitation),
		RunE: a.RunE(func(ctx context.Context, args []string) error {
			return joinCluster(ctx, a, args)
		}),
	}
}

// refuseInvitation rejects an invitation that is given instead of an address. An invitation contains the cluster secret, and the error
// for a host name that cannot be resolved would repeat it.
func refuseInvitation(_ *cobra.Command, args []string) error {
	if slices.ContainsFunc(args, setup.ContainsInvitation) {
		return &cmderr.Usage{
			Text: "this command takes the address of a member",
			Hint: `to use an invitation, paste it into "postraft init --join -"`,
		}
	}
	return nil
}

func joinCluster(ctx context.Context, a *app.App, addresses []string) error {
	agent := a.Client()
	if err := agent.Join(ctx, addresses); err != nil {
		return explainJoinError(err, addresses)
	}
	isReady := func(status api.Status) bool {
		return status.Ready && status.Leader != ""
	}
	status, err := a.WaitForStatus(ctx, agent, isReady)
	if err != nil {
		return err
	}

	done := app.Confirmationf("Node %s has joined. The members are %s.", status.Name, listMemberNames(status))
	isOnlySelf := areOwnAddresses(ctx, addresses, status.Gossip)
	switch {
	case isOnlySelf && !isReady(status):
		return ownAddressError(addresses[0])
	case !isReady(status):
		return unfinishedJoinError(a, status)
	case isOnlySelf:
		// This is no error, because a script may run the same command on every node.
		done = app.Confirmationf("Nothing was changed, because %s is this node's own address. %s", addresses[0], screen.AsHint(joinAnotherNode))
		if !a.ShowsConfirmations() {
			a.Warnf("%v", ownAddressError(addresses[0]))
		}
	}
	return a.PrintChange(done, status, "%s belongs to the cluster of %s, led by %s", status.Name, strings.Join(status.Voters, ", "), status.Leader)
}

// unfinishedJoinError explains why a node that has reached another agent is not ready.
func unfinishedJoinError(a *app.App, status api.Status) error {
	if status.Leader == "" && len(status.Warnings) > 0 {
		// The agent lists the lack of a cluster or of a leader first, together with its advice.
		return api.Errorf(api.Retry, "%s", status.Warnings[0])
	}
	return api.Errorf(api.Retry, "the node has joined, but is still fetching the tables").
		Advise("to follow its progress, run: %s", a.Suggest("status"))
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

package setup

import (
	"context"
	"fmt"
	"slices"

	"postraft/cluster"
	"postraft/cluster/trust"
	"postraft/ops/api"
)

// This file advises an operator who gives a member of one cluster an invitation to another.
//
// The usual cause is that the first host was reinstalled, and the commands of the first day were repeated: "postraft init" has formed
// an empty cluster there, which now invites the survivors. These have the only copy of the tables. So the advice names the direction
// of a join only where there is evidence for it, and never includes deleting anything.

// An ownCluster is what the running agent of this host says about its cluster.
type ownCluster struct {
	status  api.Status
	members []cluster.Member
}

func (n node) askCluster(ctx context.Context) (ownCluster, error) {
	agent := n.client()
	status, err := agent.Status(ctx)
	if err != nil {
		return ownCluster{}, err
	}
	members, err := agent.Members(ctx)
	if err != nil {
		return ownCluster{}, err
	}
	return ownCluster{status: status, members: members}, nil
}

func (c ownCluster) inventory() cluster.Inventory {
	return cluster.InventoryOf(c.status.Tables)
}

// hasIssued reports whether an invitation comes from this cluster. The secret cannot tell: two clusters may share one, and a rotation
// changes it.
func (c ownCluster) hasIssued(invitation *Invitation) bool {
	for _, invited := range invitation.Members {
		if slices.ContainsFunc(c.members, func(member cluster.Member) bool { return member.ID == invited.ID }) {
			return true
		}
	}
	return false
}

// wouldLoseAllEntries reports whether this cluster has entries, and the inviting one is known to have none.
func (c ownCluster) wouldLoseAllEntries(invitation *Invitation) bool {
	return !c.inventory().IsEmpty() && invitation.Inventory != nil && invitation.Inventory.IsEmpty()
}

// refuse returns the error for an invitation that this node does not follow.
func (c ownCluster) refuse(invitation *Invitation) error {
	if c.hasIssued(invitation) {
		return api.Errorf(api.Config, "this node is already in the cluster of %s, but has another secret than the invitation; "+
			"nothing was changed", invitation.inviter()).
			Advise("make a new invitation, or compare the secrets with: postraft keyring list")
	}

	theirs := "tables of its own"
	if invitation.Inventory != nil {
		theirs = invitation.Inventory.String()
	}
	return api.Errorf(api.Config, "%s belongs to another cluster than the invitation: its cluster has %v, and that of %s has %s; "+
		"nothing was changed", c.status.Name, c.inventory(), invitation.inviter(), theirs).
		Advise("%s", c.advise(invitation))
}

// advise says which of the two clusters should join the other, and how.
func (c ownCluster) advise(invitation *Invitation) string {
	inviter := invitation.inviter()
	const switchHere = "repeat this command with --switch-cluster"
	switchThere := fmt.Sprintf("run on %s: postraft invite | ssh %s postraft init --join - --switch-cluster", c.status.Name, inviter)
	if c.status.Leader == "" {
		switchThere = "first restore the quorum of this cluster as \"postraft status\" advises, and then " + switchThere
	}

	switch {
	case c.inventory().IsEmpty():
		return fmt.Sprintf("this node has no entries to lose; to join %s, %s", inviter, switchHere)
	case c.wouldLoseAllEntries(invitation):
		return fmt.Sprintf("keep this node's data, and make %s join instead: %s", inviter, switchThere)
	default:
		return fmt.Sprintf("if %s was reinstalled, make it join instead: %s; only if its tables are the ones to keep, %s",
			inviter, switchThere, switchHere)
	}
}

// inviter returns the name of the node that has made the invitation.
func (i *Invitation) inviter() string {
	return trust.NameOf(i.Members[0].ID)
}

package setup

// This file recognizes a clone: a host that was copied together with its data directory, as happens with virtual machines.
//
// A switch of clusters normally needs a running agent, which saves the node's tables first. The agent of a clone cannot run, because the
// original has the same node ID. Its data may be discarded all the same, but only with proof that the original is running elsewhere.

import (
	"context"
	"errors"
	"slices"
	"syscall"

	"postraft/cluster/store"
	"postraft/cluster/trust"
	"postraft/ops/api"
)

// isCloneOfMember reports whether a member of the inviting cluster is running with the node ID in this node's data directory.
// It reports false if that cannot be established.
func (n node) isCloneOfMember(ctx context.Context, invitation *Invitation) bool {
	id, err := n.dataDir.Read(store.IDFile)
	if err != nil {
		return false
	}
	index := slices.IndexFunc(invitation.Members, func(member Member) bool { return member.ID == id })
	if index < 0 {
		return false
	}
	identity, err := n.probeIdentity(invitation.Secrets)
	if err != nil {
		return false
	}
	answeringID, err := handshake(ctx, identity, invitation.Members[index])
	if err != nil || answeringID != id {
		return false
	}
	// The answer may have come from this node's own agent. That one holds its raft port even while it starts or stops.
	return !errors.Is(n.tryListen("bind"), syscall.EADDRINUSE) && !n.isRunning(ctx)
}

// probeIdentity returns an identity for a handshake with the members. Its ID is new, so that they do not mistake it for a running node.
func (n node) probeIdentity(secrets trust.Secrets) (*trust.Identity, error) {
	identity, err := trust.New(trust.Config{
		ID:      store.NewServerID(n.Name),
		Secrets: secrets,
		Files:   n.Certificates,
	})
	if err != nil {
		return nil, api.Errorf(api.Config, "%v", err)
	}
	return identity, nil
}

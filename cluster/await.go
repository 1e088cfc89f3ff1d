package cluster

// This file lets a caller wait until a change is in effect on all members.
//
// A follower has a new entry on disk almost as soon as the leader, but applies it only when it learns that the entry is
// committed. In a quiet cluster, raft tells it so after 50 to 100 ms. A node that has applied the entry knows that already, so it
// passes the knowledge on with its question:
//
//  1. The asking node sends each member the position of the newest entry that it has applied, which is therefore committed.
//  2. The member applies its log up to that position, and waits for its mirrors.
//  3. The member answers with its progress, at the latest after awaitTimeout. The caller asks again if that is not enough.

import (
	"context"
	"encoding/json"
	"fmt"

	"postraft/cluster/internal/consensus"
)

// awaitTimeout is how long a member delays its answer. The rest of askTimeout is left for the network.
const awaitTimeout = askTimeout / 2

// An awaitRequest is the payload of askAwait.
type awaitRequest struct {
	Index     uint64             `json:"index"`     // of the change that the caller waits for
	Cluster   string             `json:"cluster"`   // the cluster to whose log Committed refers
	Committed consensus.Position `json:"committed"` // the newest entry that the asking node has applied
}

// A memberProgress is the answer to askAwait. An answer to askStatus also decodes as one.
type memberProgress struct {
	AppliedIndex  uint64 `json:"applied_index"`
	MirrorsBehind int    `json:"mirrors_behind,omitempty"`
}

// MembersAt is like Members, but gives each member up to half a second to apply the entry at index and to write its mirrors.
func (n *Node) MembersAt(ctx context.Context, index uint64) ([]Member, error) {
	state := n.fsm.State()
	request, err := json.Marshal(awaitRequest{
		Index:     index,
		Cluster:   n.disk.ClusterID(),
		Committed: consensus.Position{Index: state.Index, Term: state.Term},
	})
	if err != nil {
		return nil, err
	}
	return n.listMembers(ctx, askAwait, request), nil
}

// serveAwait answers askAwait. A wait that runs out is no error, because the answer shows how far the node is.
func (n *Node) serveAwait(ctx context.Context, from string, payload []byte) ([]byte, error) {
	var request awaitRequest
	if err := json.Unmarshal(payload, &request); err != nil {
		return nil, fmt.Errorf("decode the request to wait for an index: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, awaitTimeout)
	defer cancel()

	// The log of another cluster, such as one that was recovered from this one, says nothing about what is committed here.
	sharesLog := request.Cluster == n.disk.ClusterID() && n.raft.isServer(from)
	if sharesLog && n.fsm.State().Index < request.Index {
		n.raft.waitApplied(ctx, request.Committed)
	}
	n.fsm.WaitIndex(ctx, request.Index)

	progress := memberProgress{AppliedIndex: n.fsm.State().Index}
	if progress.AppliedIndex >= request.Index && n.cfg.AwaitMirrors != nil {
		progress.MirrorsBehind = n.cfg.AwaitMirrors(ctx, n.fsm.State(), request.Index)
	}
	return json.Marshal(progress)
}

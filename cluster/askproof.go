package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"postraft/cluster/internal/consensus"
	"postraft/cluster/internal/wait"
)

// A node that has just started asks the leader for its first proof, which is quicker than to wait for the leader's next request.
// A leader sends no proofs unasked if it, or at least half of the voters, have version 1.0. Then all nodes keep asking it.

// untoldAfter is how old the newest proof may become before a node asks the leader.
const untoldAfter = 2 * time.Second

// askForProofs asks the leader for proofs while it sends none, until the node ends.
func (n *Node) askForProofs() {
	for n.raft.backOff(n.ctx) == nil && n.raft.waitForLeader(n.ctx) == nil {
		if at := n.lookups.view.Load().provedAt(); at > 0 && n.uptime() < at+untoldAfter {
			wait.Sleep(n.ctx, at+untoldAfter-n.uptime())
		} else if n.peers.count() >= largeCluster && !n.peers.hasOldVoter() { // a question costs two entries in every log
			wait.Sleep(n.ctx, statusPause)
		} else if err := n.askForProof(); err != nil {
			n.logger.Debug("no proof from the leader", "err", err)
		}
	}
}

// hasOldVoter reports whether a voter may have version 1.0.
func (p *peers) hasOldVoter() bool {
	return slices.ContainsFunc(p.raft.voters(), func(id string) bool { m, _ := p.members.Member(id); return m.Level <= 1 })
}

// askForProof reads the clock, has the leader compare the tables with its log, and makes an empty write. Then the tables have
// every entry that was committed before the reading.
func (n *Node) askForProof() error {
	leader, _, leadership := n.raft.leader()
	ctx, cancel := context.WithTimeout(leadership, leaderWait)
	defer cancel()
	said := n.lookups.statement()
	payload, _ := json.Marshal(said.Applied) // cannot fail
	wrong, err := n.peers.askLeader(ctx, askApplied, payload)
	if err != nil {
		return err
	}
	if len(wrong) > 0 { // only from a leader of version 1.0; later ones send askDiscard
		return n.lookups.discardAndRestart(string(wrong))
	}
	if err = n.Barrier(ctx); err == nil {
		n.lookups.addProof(leader, said.Run, proof{said.Clock, n.fsm.State().Index})
	}
	return err
}

// serveApplied answers askApplied. It returns nil only if the tables of the asking node fit this leader's log.
func (n *Node) serveApplied(ctx context.Context, from string, payload []byte) error {
	var applied consensus.Position
	if err := json.Unmarshal(payload, &applied); err != nil {
		return fmt.Errorf("%w: malformed position", ErrRefused)
	}
	if err := n.Barrier(ctx); err != nil { // without it, this node might only believe that it leads
		return err
	}
	leader := n.leader.Load()
	if leader == nil {
		return errNotLeader
	}
	if !n.raft.logHas(applied) {
		leader.replaceTables(ctx, from, applied.Index)
		return errWrongTables
	}
	return nil
}

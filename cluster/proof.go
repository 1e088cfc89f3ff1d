package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"postraft/cluster/clustererr"
	"postraft/cluster/internal/consensus"
	"postraft/cluster/internal/freshness"
	"postraft/dict/base/wait"
)

// This file carries the proofs of package freshness from the leader to the other nodes. There are two ways:
//
//   - The leader asks each server for its status, repeatedly, and sends a proof with each request (askServers).
//   - A node asks the leader for a proof (askForProofs). It does so after a start, which is quicker than to wait, and whenever
//     the leader's proofs do not arrive.

// A notice is what the leader sends with each request for a server's status.
type notice struct {
	Cluster string    `json:"cluster,omitempty"` // see disk.Disk.ClusterID
	Now     time.Time // the agreed time, or zero if there is none yet
	Run     uint64    // of the statement for which Proof is; 0 if there is no proof
	Proof   freshness.Proof

	Progress freshness.Progress `json:"progress,omitzero"` // of the leader
	Time     runEpoch           `json:"time,omitzero"`

	CheckRoom bool `json:"check_room,omitempty"` // the server is to test whether its disk is full; see leader.examine
}

// statusPause is the time between two requests for the status of a server. A server that waits for a proof defers mail, and the
// proof takes three requests. Therefore the leader asks such a server and the voters more often, by the factor hurry.
const (
	statusPause = 500 * time.Millisecond
	hurry       = 5
)

// askServers asks every server for its status until ctx ends. A server that does not answer delays no other one.
func (l *leader) askServers(ctx context.Context) {
	var asking sync.WaitGroup
	defer asking.Wait()
	for round := 0; ctx.Err() == nil; round++ {
		for id, s := range l.takeDueServers(round%hurry == 0) {
			asking.Go(func() { l.askServer(ctx, id, s) })
		}
		wait.Sleep(ctx, statusPause/hurry)
	}
}

// takeDueServers returns the servers to ask now, by id, and marks them as being asked. If all is false, it returns only the
// urgentServers.
func (l *leader) takeDueServers(all bool) map[string]*serverHealth {
	ids, voters := l.raft.serverIDs(), l.raft.voters()
	l.mu.Lock()
	defer l.mu.Unlock()
	before := len(l.health)
	maps.DeleteFunc(l.health, func(id string, _ *serverHealth) bool { return !slices.Contains(ids, id) })
	if len(l.health) < before {
		l.raft.transport.CloseStreams() // raft would keep its idle connections to a removed server for ever
	}
	urgent, due := urgentServers(l.health, voters), map[string]*serverHealth{}
	for _, id := range ids {
		if l.health[id] == nil {
			l.health[id] = l.newHealth(id)
		}
		if s := l.health[id]; !s.beingAsked && (all || slices.Contains(urgent, id)) {
			s.beingAsked, due[id] = true, s
		}
	}
	return due
}

// urgentServers returns the ids of the servers that wait for a proof and can get one. If there are any, it adds the voters.
func urgentServers(health map[string]*serverHealth, voters []string) (ids []string) {
	for id, s := range health {
		if s.prover.IsServerWaiting() && s.wrongTables == "" {
			ids = append(ids, id)
		}
	}
	if ids == nil {
		return nil
	}
	return append(ids, voters...)
}

// askServer asks a server for its status, and sends it a proof if there is one.
func (l *leader) askServer(ctx context.Context, id string, s *serverHealth) {
	commit := l.raft.CommitIndex()
	told := l.makeNotice(ctx, id, s)
	agreed := l.updateAgreedTime()
	told.setTime(agreed, l.uptime(), l.healthOf(id).clocks)
	payload, _ := json.Marshal(told) // cannot fail
	asked := time.Now()
	var a answer[peerStatus]
	a.err = l.peers.ask(ctx, id, l.peers.address(id), askStatus, payload, &a.value)
	if a.value.Gossip != "" { // Gossip does not know a server that was down when this node joined.
		l.peers.members.Remember(id, a.value.Gossip)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s.beingAsked = false
	s.update(a, commit)
	s.clocks = l.readClocks(a, asked.Sub(l.openedAt))
	s.prover.AddAnswer(freshness.Answer{
		Statement: a.value.Statement,
		InTerm:    a.value.Term == l.term,
		Asked:     asked,
		Received:  time.Now(),
	})
}

// makeNotice returns the next notice for a server. If the tables of the server do not fit the leader's log, the server gets no
// proof, and is told to discard them.
func (l *leader) makeNotice(ctx context.Context, id string, s *serverHealth) notice {
	var voters []freshness.Prover
	for _, voter := range l.raft.voters() {
		voters = append(voters, l.healthOf(voter).prover)
	}
	l.mu.Lock()
	said := s.prover.TakeConfirmed(voters)
	l.mu.Unlock()
	if !l.raft.logHas(said.Applied) {
		l.replaceTables(ctx, id, said.Applied.Index)
		return notice{Cluster: l.raft.disk.ClusterID()}
	}
	return notice{
		Cluster:  l.raft.disk.ClusterID(),
		Run:      said.Run,
		Proof:    freshness.Proof{Clock: said.Clock, Commit: l.raft.CommitIndex()},
		Progress: l.lookups.progress(),
	}
}

// logHas reports whether this leader's log has an entry that a server has applied. A leader's log has every committed entry, unless
// data directories were restored from backups. If the log lacks the entry, the tables of the server are wrong.
//
// Raft does not always notice this. A restored voter can vote twice in the same term, so two different entries can have the
// same index and term. Their checksums differ.
func (r *raftNode) logHas(applied consensus.Position) bool {
	stamp, ok := r.disk.Log.Stamp(applied.Index)
	if !ok {
		return applied.Index <= r.fsm.State().Index // a snapshot may have replaced the entry
	}
	return stamp.Term == applied.Term && (len(applied.Checksum) == 0 || slices.Equal(applied.Checksum, stamp.Checksum[:]))
}

// askForProofAfter is how old the newest proof may become before a node asks the leader.
const askForProofAfter = 2 * time.Second

// askForProofs asks the leader for proofs while it sends none, until the node ends.
func (n *Node) askForProofs() {
	for n.raft.backOff(n.ctx) == nil && n.raft.waitForLeader(n.ctx) == nil {
		if at := n.lookups.view.Load().ProvedAt(); at > 0 && n.uptime() < at+askForProofAfter {
			wait.Sleep(n.ctx, at+askForProofAfter-n.uptime())
		} else if n.peers.count() >= largeCluster { // a question costs two entries in every log
			wait.Sleep(n.ctx, statusPause)
		} else if err := n.askForProof(); err != nil {
			n.logger.Debug("no proof from the leader", "err", err)
		}
	}
}

// askForProof reads the clock, has the leader compare the tables with its log, and makes an empty write. Then the tables have
// every entry that was committed before the reading.
func (n *Node) askForProof() error {
	leader, _, leadership := n.raft.leader()
	ctx, cancel := context.WithTimeout(leadership, freshness.LeaderWait)
	defer cancel()
	said := n.lookups.statement()
	payload, _ := json.Marshal(said.Applied) // cannot fail
	if _, err := n.peers.askLeader(ctx, askApplied, payload); err != nil {
		return err
	}
	if err := n.Barrier(ctx); err != nil {
		return err
	}
	n.lookups.addProof(leader, said.Run, freshness.Proof{Clock: said.Clock, Commit: n.fsm.State().Index})
	return nil
}

// serveApplied answers askApplied. It returns nil only if the tables of the asking node fit this leader's log.
func (n *Node) serveApplied(ctx context.Context, from string, payload []byte) error {
	var applied consensus.Position
	if err := json.Unmarshal(payload, &applied); err != nil {
		return fmt.Errorf("%w: malformed position", clustererr.ErrRefused)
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
		return freshness.ErrDiverged
	}
	return nil
}

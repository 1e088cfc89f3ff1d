package cluster

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"postraft/cluster/internal/consensus"
	"postraft/cluster/internal/wait"
)

// This file is how a leader makes proofs (read.go). So a node learns that its tables are current without reaching the leader.
//
//  1. The leader asks each server for its status, repeatedly. The answer has a statement: a timestamp from the server's clock.
//  2. A majority of the voters answers later requests in the leader's own term. So no newer leader had been elected at the time
//     of the reading, and the leader knows all that was committed until then.
//  3. With its next request, the leader tells the server the reading and its commit index.
//
// The leader treats itself like any other server. Only the order of these events counts, not how long they take.

// A statement is what a server says about itself, so that the leader can make a proof for it.
type statement struct {
	Run     uint64             // random number of this run of the node, whose clock began at 0; 0 means no statement
	Clock   time.Duration      // of the node
	Applied consensus.Position // an entry in the node's tables, which the leader's log must have
	Waits   bool               `json:",omitempty"` // the node has no proof that still counts
}

// A notice is what the leader sends with each request for a server's status.
type notice struct {
	Cluster string    `json:"cluster,omitempty"` // see disk.setCluster
	Now     time.Time // the leader's wall clock
	Run     uint64    // of the statement for which Proof is; 0 if there is no proof
	Proof   proof

	Progress progress `json:"progress,omitzero"` // of the leader

	CheckRoom bool `json:"check_room,omitempty"` // the server is to test whether its disk is full; see leader.examine
}

// A proving is how far the leader has come with the next proof for a server.
type proving struct {
	confirmed       time.Time // when the leader sent the latest request that the server has answered in the leader's term
	toProve, latest heard     // toProve stays until it is proved; latest is next
}

// A heard is a statement, and when the leader received it.
type heard struct {
	statement
	at time.Time
}

// addAnswer takes the answer to a request that was sent at asked. inTerm says that the server is in the leader's term.
func (p *proving) addAnswer(asked time.Time, answer heard, inTerm bool) {
	if inTerm {
		p.confirmed = asked
	}
	if p.latest = answer; p.toProve.Run != answer.Run {
		p.toProve = answer
	}
}

// takeConfirmed returns toProve and moves on, if a majority of the voters has confirmed the leader since. Else it returns no
// statement.
func (p *proving) takeConfirmed(voters []proving) (s statement) {
	if consensus.IsMajority(voters, func(v proving) bool { return v.confirmed.After(p.toProve.at) }) {
		s, p.toProve = p.toProve.statement, p.latest
	}
	return s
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
		if s.latest.Waits && s.wrongTables == "" {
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
	payload, _ := json.Marshal(l.makeNotice(ctx, id, s)) // cannot fail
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
	s.addAnswer(asked, heard{a.value.Statement, time.Now()}, a.value.Term == l.term) // after an error, the proof starts over
}

// makeNotice returns the next notice for a server. If the tables of the server do not fit the leader's log, the server gets no
// proof, and is told to discard them.
func (l *leader) makeNotice(ctx context.Context, id string, s *serverHealth) notice {
	var voters []proving
	for _, voter := range l.raft.voters() {
		voters = append(voters, l.healthOf(voter).proving)
	}
	l.mu.Lock()
	said := s.takeConfirmed(voters)
	l.mu.Unlock()
	if !l.raft.logHas(said.Applied) {
		l.replaceTables(ctx, id, said.Applied.Index)
		return notice{Cluster: l.raft.disk.clusterID(), Now: time.Now()}
	}
	return notice{
		Cluster:  l.raft.disk.clusterID(),
		Now:      time.Now(),
		Run:      said.Run,
		Proof:    proof{Clock: said.Clock, Commit: l.raft.CommitIndex()},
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

package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"syscall"
	"time"

	"postraft/cluster/clustererr"
	"postraft/cluster/internal/disk"
	"postraft/cluster/internal/freshness"
	"postraft/cluster/nodestatus"
	"postraft/cluster/peer"
	"postraft/dict"
	"postraft/fsm"
)

// Kinds of requests between nodes, each with its payload and its answer. Each Topic is one more kind.
const (
	askPropose     = 1  // encoded command; answer: JSON position
	askApplied     = 2  // JSON position of the newest applied entry; answer: empty
	askStatus      = 3  // from a leader a JSON notice, else empty; answer: JSON peerStatus
	askPledge      = 4  // empty; answer: empty
	askRemove      = 5  // server id; answer: empty
	askTransfer    = 6  // server id, or empty for any voter; answer: empty
	askCheckpoints = 7  // empty; answer: JSON []fsm.Checkpoint
	askDiscard     = 8  // why the tables are wrong; answer: empty
	askAddress     = 9  // address of the asking node; answer: JSON addressAnswer
	askAwait       = 10 // JSON awaitRequest; answer: JSON memberProgress
	askRepair      = 11 // a random token; answer: empty
	askRepairToken = 12 // empty; answer, only from a damaged node: the token of its askRepair, as JSON
)

// serveRequest answers a request of another node. from is the server id that the other node has proved. It is a
// peer.Handler.
func (n *Node) serveRequest(ctx context.Context, from string, kind byte, payload []byte) ([]byte, error) {
	leader := n.leader.Load()
	needsLeader := kind == askRemove || kind == askTransfer || kind == askRepair
	if needsLeader && (leader == nil || !n.raft.leads()) {
		return nil, errNotLeader
	}
	switch kind {
	case askPropose:
		return n.servePropose(ctx, payload)
	case askApplied:
		return nil, n.serveApplied(ctx, from, payload)
	case askStatus:
		return n.serveStatus(from, payload)
	case askAwait:
		return n.serveAwait(ctx, from, payload)
	case askPledge:
		return nil, n.bootstrap.pledgeTo(ctx, from)
	case askRemove:
		return nil, leader.serveRemove(ctx, string(payload))
	case askRepair:
		return nil, leader.serveRepair(ctx, from, string(payload))
	case askTransfer:
		return nil, leader.transferTo(ctx, string(payload))
	case askAddress:
		n.survey.setCloneAddress(from, string(payload))
		return n.peers.serveAddress(ctx, from, string(payload))
	case askCheckpoints:
		return json.Marshal(n.fsm.Checkpoints())
	case askDiscard:
		if from != n.raft.leaderID() || from == n.id {
			return nil, fmt.Errorf("%w: %s is not the leader", clustererr.ErrRefused, nameOf(from))
		}
		return nil, n.lookups.discardDiverged(string(payload))
	}
	if handle := n.cfg.Handlers[Topic(kind)]; handle != nil {
		return handle(ctx, from, payload)
	}
	if answer := n.cfg.Answerers[Topic(kind)]; answer != nil {
		return answer(n, nameOf(from), payload), nil
	}
	return nil, fmt.Errorf("%w: unknown request type %d; the sender may run a newer version", clustererr.ErrRefused, kind)
}

// serveStatus answers askStatus. Only the request of a leader has a notice.
func (n *Node) serveStatus(from string, payload []byte) ([]byte, error) {
	var told notice
	if err := json.Unmarshal(payload, &told); err == nil {
		n.takeNotice(from, told)
	}
	status := n.peerStatus(from)
	if told.CheckRoom && status.Disk == "" && n.disk.Dir.IsFull() {
		status.setDiskError(disk.FullError{Facts: fmt.Sprintf("disk is full on %s: no space left in %s", n.cfg.Name, n.cfg.DataDir)})
	}
	return json.Marshal(status)
}

func (n *Node) takeNotice(from string, told notice) {
	n.disk.SetClusterID(told.Cluster)
	n.setEpoch(told.Time)
	if !told.Now.IsZero() {
		n.lookups.setLeaderTime(told.Now)
	}
	if told.Run != 0 {
		n.lookups.addProof(from, told.Run, told.Proof)
	}
	n.lookups.addProgress(told.Progress)
}

// servePropose appends a command to the log. It works on the leader only.
func (n *Node) servePropose(ctx context.Context, command []byte) ([]byte, error) {
	// Every node stops when it finds an entry in its log that it cannot decode. So such a command must not get there.
	if err := fsm.CheckCommand(command); err != nil {
		return nil, fmt.Errorf("%w: the leader %s does not support the command: %w", clustererr.ErrRefused, n.cfg.Name, err)
	}
	if err := n.disk.Err(); err != nil {
		return nil, dict.WithKind(peer.ErrNotDone, err)
	}
	if level := n.cfg.LevelOf(command); level > 1 {
		leader := n.leader.Load()
		if leader == nil {
			return nil, errNotLeader
		}
		if err := leader.checkSupport(level); err != nil {
			return nil, err
		}
	}
	at, err := n.raft.propose(ctx, command)
	if err != nil {
		return nil, err
	}
	return json.Marshal(at)
}

// peerStatus is the answer to askStatus.
type peerStatus struct {
	Formed       bool     `json:"formed"` // the node belongs to a cluster: it has a raft configuration
	Leaving      bool     `json:"leaving,omitempty"`
	AppliedIndex uint64   `json:"applied_index"`
	Version      string   `json:"version,omitempty"`
	Level        int      `json:"level,omitempty"`         // highest level of commands that the node supports
	Servers      []string `json:"servers,omitempty"`       // only from a leader: the ids of the servers
	Disk         string   `json:"disk,omitempty"`          // why the node cannot write or save snapshots; empty if it can
	Excludes     bool     `json:"excludes,omitempty"`      // the node is a server of its cluster, and the asking node is not
	Led          bool     `json:"led,omitempty"`           // the node knows a leader, or is the leader
	Leader       string   `json:"leader,omitempty"`        // id of that leader
	Releases     bool     `json:"releases,omitempty"`      // the node relies on none of the pledges that it has got
	LeaderSilent bool     `json:"leader_silent,omitempty"` // the leader's port does not answer the node
	Unheard      []string `json:"unheard,omitempty"`       // ids of the servers that gossip does not hear, or did not shortly before

	Cluster   string              `json:"cluster,omitempty"` // see disk.Disk.ClusterID
	Watched   []WatchedFile       `json:"watched,omitempty"` // of the node
	Uptime    time.Duration       `json:"uptime,omitempty"`
	Term      uint64              `json:"term,omitempty"`
	Statement freshness.Statement `json:"statement,omitzero"`
	report                        // only from a leader

	Started     time.Time          `json:"started,omitzero"`       // by the node's wall clock
	Gossip      string             `json:"gossip,omitempty"`       // address
	LastIndex   uint64             `json:"last_index,omitempty"`   // of the log
	Received    uint64             `json:"received,omitempty"`     // grows while entries or a snapshot arrive
	LeaderFault string             `json:"leader_fault,omitempty"` // why the node's latest request to the asking leader has failed
	Progress    freshness.Progress `json:"progress,omitzero"`
	Now         time.Time          `json:"now,omitzero"`    // the node's wall clock
	Agreed      time.Time          `json:"agreed,omitzero"` // the agreed time; zero if no leader has told the node

	// These are Disk and LeaderFault in parts.
	DiskParts        nodestatus.Fault `json:"disk_parts,omitzero"`
	LeaderFaultParts nodestatus.Fault `json:"leader_fault_parts,omitzero"`

	// Inventory is sent only with Excludes.
	Inventory *Inventory `json:"inventory,omitempty"`
}

// storedIndex returns the index up to which the node is known to have entries on disk.
func (s peerStatus) storedIndex() uint64 {
	return max(s.LastIndex, s.AppliedIndex)
}

// peerStatus returns the status of this node for the node from.
func (n *Node) peerStatus(from string) peerStatus {
	leader := n.raft.leaderID()
	s := peerStatus{
		Formed:       n.raft.formed(),
		Leaving:      n.survey.leaving.Load(),
		AppliedIndex: n.fsm.State().Index,
		Version:      n.cfg.Version,
		Level:        n.cfg.CommandLevel,
		Excludes:     n.peers.excludes(from),
		Led:          leader != "",
		Leader:       leader,
		Releases:     n.bootstrap.releasesPledges(),
		LeaderSilent: n.survey.isSilent(leader),
		Cluster:      n.disk.ClusterID(),
		Watched:      *n.watched.Load(),
		Uptime:       n.uptime(),
		Term:         n.raft.CurrentTerm(),
		Statement:    n.lookups.statement(),
		Started:      n.openedAt,
		Now:          n.cfg.WallClock(),
		Agreed:       n.agreedNow(),
		Gossip:       n.members.Address(),
		LastIndex:    n.raft.LastIndex(),
		Received:     n.raft.transport.received.Load(),
		Progress:     n.lookups.progress(),
	}
	if s.Excludes {
		s.Inventory = new(n.inventory())
	}
	if s.Uptime > 2*gossipSettles { // the leader ignores the list of a younger node
		s.Unheard = n.members.Unheard(n.raft.serverIDs(), gossipSettles)
	}
	if n.leader.Load() != nil && !n.raft.isStalled() {
		s.report, s.Servers = *n.report.Load(), n.raft.serverIDs()
	}
	diskErr := n.disk.Err()
	if diskErr == nil {
		diskErr = n.disk.SnapshotErr()
	}
	if diskErr != nil {
		s.setDiskError(diskErr)
	}
	s.setLeaderFault(n.survey.faultWith(from))
	return s
}

// nodeIsGone reports whether an error shows that a node's process has ended: nothing listens on its port, or another node
// does. Gossip needs about ten seconds to notice a killed process.
func nodeIsGone(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, peer.ErrOtherNode)
}

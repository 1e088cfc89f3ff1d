package cluster

import (
	"time"

	"github.com/hashicorp/raft"

	"postraft/cluster/internal/attempt"
	"postraft/cluster/internal/freshness"
	"postraft/cluster/internal/membership"
)

// Diverge has this node know its tables to be wrong, as the leader's comparison would.
func (n *Node) Diverge() { n.lookups.setWrong() }

// Suspend has this node hear from its leader that its clock stood still for d.
func (n *Node) Suspend(d time.Duration) {
	n.lookups.setLeaderTime(time.Now())
	n.lookups.setLeaderTime(time.Now().Add(d))
}

// ReportsTwoClusters reports whether this node tells new nodes that a second cluster keeps them out.
func (n *Node) ReportsTwoClusters() bool { return n.report.Load().TwoClusters.Text != "" }

// RunNumber returns the number that identifies this run of the node.
func (n *Node) RunNumber() uint64 { return n.lookups.statement().Run }

// ReceiveProof gives this node a leader's notice, which says that the tables of one of its runs are current now.
func (n *Node) ReceiveProof(run uint64) {
	n.takeNotice(n.raft.leaderID(), notice{
		Cluster: n.lookups.progress().Cluster,
		Run:     run,
		Proof:   freshness.Proof{Clock: n.uptime()},
	})
}

// Forget has this node make no statements any more, so that no leader proves anything to it.
func (n *Node) Forget() {
	n.lookups.mu.Lock()
	defer n.lookups.mu.Unlock()
	n.lookups.run = 0
}

// PledgeTo has a coordinator ask this node for its pledge.
func (n *Node) PledgeTo(coordinator string) error {
	_, err := n.serveRequest(n.ctx, coordinator, askPledge, nil)
	return err
}

// CallsLeaderSilent reports whether this node tells its leader that the leader's port does not answer.
func (n *Node) CallsLeaderSilent() bool { return n.peerStatus(n.raft.leaderID()).LeaderSilent }

// BeginLeave has the leader remove this node, as a Leave does whose answer is lost.
func (n *Node) BeginLeave() error {
	n.survey.leaving.Store(true)
	return n.removeServer(n.ctx, n.id, &attempt.History{})
}

// Receive has this node get a message of a leader, and reports whether raft has accepted it.
func (n *Node) Receive(m raft.AppendEntriesRequest) bool {
	m.RPCHeader = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
	answer := make(chan raft.RPCResponse, 1)
	n.raft.transport.forward(raft.RPC{Command: &m, RespChan: answer})
	return (<-answer).Response.(*raft.AppendEntriesResponse).Success
}

// LastEntry returns the index and the term of the last entry in this node's log.
func (n *Node) LastEntry() (index, term uint64) {
	index = n.raft.LastIndex()
	stamp, _ := n.disk.Log.Stamp(index)
	return index, stamp.Term
}

// ReceiveSnapshot has this node get its own tables as a leader's snapshot.
func (n *Node) ReceiveSnapshot(index, term uint64) error {
	config, snapshots := n.raft.GetConfiguration().Configuration(), raft.NewInmemSnapshotStore()
	sink, _ := snapshots.Create(1, index, term, config, 1, n.raft.transport)
	tables, err := n.fsm.Snapshot()
	if err != nil {
		return err
	}
	if err := tables.Persist(sink); err != nil {
		return err
	}
	meta, content, _ := snapshots.Open(sink.ID())
	answer := make(chan raft.RPCResponse, 1)
	n.raft.transport.forward(raft.RPC{RespChan: answer, Reader: content, Command: &raft.InstallSnapshotRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, SnapshotVersion: 1, Size: meta.Size,
		Term: term, LastLogIndex: index, LastLogTerm: term, Configuration: raft.EncodeConfiguration(config), ConfigurationIndex: 1}})
	return (<-answer).Error
}

// Send has this node's raft send a message to another node.
func (n *Node) Send(to *Node, m *raft.AppendEntriesRequest) error {
	m.RPCHeader = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.id), Addr: []byte(n.port.Address())}
	return n.raft.transport.AppendEntries(raft.ServerID(to.id), "", m, new(raft.AppendEntriesResponse))
}

// Move has this leader write another address of a server into the configuration.
func (n *Node) Move(server *Node, address string) error {
	l := n.leader.Load()
	if l == nil {
		return errNotLeader
	}
	return l.makeChange(n.ctx, membership.Change{Kind: membership.Move, ID: server.id, Address: address}, n.raft.servers())
}

// NoticeEnd has this node find that the process of a leader of this term has ended.
func (n *Node) NoticeEnd(leader *Node, term uint64) {
	n.raft.electSuccessor(watchedLeader{id: leader.id, term: term})
}

// GossipAddressOf returns where this node's gossip has heard another node.
func (n *Node) GossipAddressOf(other *Node) string {
	m, _ := n.members.Member(other.id)
	return m.Gossip
}

// AddressInRaft returns this node's address in its raft configuration.
func (n *Node) AddressInRaft() string { return string(n.raft.server(n.id).Address) }

// AddDeadNonvoter has this leader add a server that does not exist, without the checks of an admission.
func (n *Node) AddDeadNonvoter(id string) error {
	return n.raft.AddNonvoter(raft.ServerID(id), raft.ServerAddress("127.0.0.1:1@"+id), 0, 0).Error()
}

// TakeSnapshot has this node's raft take a snapshot now.
func (n *Node) TakeSnapshot() error { return n.raft.Snapshot().Error() }

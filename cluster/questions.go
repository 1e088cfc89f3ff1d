package cluster

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
)

// A Topic is a kind of question that other packages send from node to node. This package does not look into the questions.
type Topic byte

// The topics, with their numbers in requests. The number 17 is retired, and must not be used again.
const (
	TopicKeyring Topic = 16
	TopicUses    Topic = 18
	TopicBoard   Topic = 19
	TopicRelay   Topic = 20
	TopicSources Topic = 21
	TopicCaches  Topic = 22
	TopicForms   Topic = 23
)

// An Answerer returns the answer of the node n to a question, in JSON. from is the name of the node that asks.
type Answerer func(n *Node, from string, question []byte) []byte

// A Handler is like an Answerer, but may fail, and may take until ctx ends. from is the server id of the node that asks.
type Handler func(ctx context.Context, from string, question []byte) ([]byte, error)

// Ask returns what the Handler of one member, which may be this node, answers. The error is ErrRefused if the member runs a release that
// does not know the topic. A question and an answer may have up to 4 MB each, and take up to ten seconds.
func (n *Node) Ask(ctx context.Context, id string, topic Topic, question []byte) ([]byte, error) {
	if id == n.id {
		return n.serveRequest(ctx, id, byte(topic), question)
	}
	return n.port.Ask(ctx, n.peers.address(id)+"#"+id, byte(topic), question)
}

// A Server is a member of the raft configuration.
type Server struct {
	ID       string
	Name     string
	IsAlive  bool // according to gossip
	IsLeader bool
}

// Servers returns the servers of the cluster, sorted by name. Unlike Members, it asks nobody.
func (n *Node) Servers() []Server {
	leader := n.raft.leaderID()
	ids := n.raft.serverIDs()
	servers := make([]Server, 0, len(ids))
	for _, id := range ids {
		_, isAlive := n.members.Member(id)
		servers = append(servers, Server{ID: id, Name: nameOf(id), IsAlive: isAlive || id == n.id, IsLeader: id == leader})
	}
	return servers
}

// LeaderID returns the server id of the leader, or "" if this node knows none.
func (n *Node) LeaderID() string {
	return n.raft.leaderID()
}

// LeaderChanged returns a channel that is closed when the result of LeaderID changes, or the node ends.
func (n *Node) LeaderChanged() <-chan struct{} {
	if n.raft.ctx.Err() != nil {
		return nil // Nothing changes any more, and a closed channel would make the caller's loop spin.
	}
	_, _, leadership := n.raft.leader()
	return leadership.Done()
}

// ID returns the server id of the node.
func (n *Node) ID() string {
	return n.id
}

// ClusterID returns a random text that all nodes of the cluster share, or "" until a leader has told it.
func (n *Node) ClusterID() string {
	return n.disk.ClusterID()
}

// A Reply is what a member has answered, or why it has not.
type Reply struct {
	Name, ID string
	Server   bool // the member is in the raft configuration, not only in gossip
	Answer   json.RawMessage
	Err      error
}

// AskMembers asks all servers, and all members that gossip calls alive. The replies are sorted by name.
func (n *Node) AskMembers(ctx context.Context, topic Topic, question []byte) (replies []Reply) {
	ids := n.peers.memberIDs()
	others := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return id == n.id })
	answers := askAll[json.RawMessage](ctx, n.peers, others, byte(topic), question)
	// This node comes last: when it removes a secret, it closes connections, also those of requests that are not answered yet.
	maps.Copy(answers, askAll[json.RawMessage](ctx, n.peers, []string{n.id}, byte(topic), question))
	for _, id := range ids {
		replies = append(replies, Reply{nameOf(id), id, n.raft.isServer(id), answers[id].value, answers[id].err})
	}
	return replies
}

package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// A Topic is a kind of question that other packages send from node to node. This package does not look into the questions.
type Topic byte

// The topics, with their numbers in requests.
const (
	TopicKeyring Topic = 16
	TopicLeader  Topic = 17 // only a leader answers
	TopicUses    Topic = 18
)

// An Answerer returns the answer of the node n to a question, in JSON. from is the name of the node that asks.
type Answerer func(n *Node, from string, question []byte) []byte

// AskLeader returns what the leader, which may be this node, answers to a question of TopicLeader.
func (n *Node) AskLeader(ctx context.Context, question []byte) ([]byte, error) {
	answer, err := n.peers.askLeader(ctx, byte(TopicLeader), question)
	if err != nil && !errors.Is(err, ErrRefused) {
		err = fmt.Errorf("%w: %w", ErrNoLeader, err)
	}
	return answer, err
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

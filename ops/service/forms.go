package service

// The two requests of a double click in the console can reach different nodes. The nodes therefore agree on which of them processes the
// form; see package once. This file gives that package its way to the other nodes.

import (
	"context"

	"postraft/cluster"
)

// NodeID returns the Raft server ID of this node.
func (s *Service) NodeID() string {
	return s.node.ID()
}

// LeaderID returns the Raft server ID of the leader, or "" if this node knows none.
func (s *Service) LeaderID() string {
	return s.node.LeaderID()
}

// AskAboutForm sends a question to the handler of cluster.TopicForms on a node, and returns the answer.
func (s *Service) AskAboutForm(ctx context.Context, nodeID string, question []byte) ([]byte, error) {
	return s.node.Ask(ctx, nodeID, cluster.TopicForms, question)
}

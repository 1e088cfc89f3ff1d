package opstest

import (
	"context"
	"sync"
	"testing"

	"postraft/cluster"
	"postraft/cluster/clustererr"
	"postraft/cluster/clustertest"
)

// A RelayCluster is a cluster whose nodes get their handlers after the start, because a handler needs its running node.
type RelayCluster struct {
	*clustertest.Cluster
	handlers sync.Map // of cluster.Handler, by handlerKey
}

type handlerKey struct {
	node  string
	topic cluster.Topic
}

// NewRelayCluster starts nodes that can ask each other about the board and about Postfix. Until Handle is called for a node, it
// refuses these questions.
func NewRelayCluster(t testing.TB, size int) *RelayCluster {
	c := &RelayCluster{}
	c.Cluster = clustertest.New(t, size, func(cfg *cluster.Config) {
		cfg.Handlers = map[cluster.Topic]cluster.Handler{}
		for _, topic := range []cluster.Topic{cluster.TopicBoard, cluster.TopicRelay} {
			cfg.Handlers[topic] = c.forwarder(handlerKey{node: cfg.Name, topic: topic})
		}
	})
	return c
}

// Handle sets or replaces a handler of a node.
func (c *RelayCluster) Handle(node *clustertest.Node, topic cluster.Topic, handler cluster.Handler) {
	c.handlers.Store(handlerKey{node: node.Name(), topic: topic}, handler)
}

func (c *RelayCluster) forwarder(key handlerKey) cluster.Handler {
	return func(ctx context.Context, from string, question []byte) ([]byte, error) {
		handler, isSet := c.handlers.Load(key)
		if !isSet {
			return nil, clustererr.ErrRefused
		}
		return handler.(cluster.Handler)(ctx, from, question)
	}
}

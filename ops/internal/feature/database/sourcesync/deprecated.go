package sourcesync

import (
	"context"

	"postraft/cluster"
	"postraft/ops/api"
	"postraft/ops/internal/board"
	"postraft/ops/internal/service"
	"postraft/ops/internal/task"
)

// A Syncer that is driven by Lead and Run behaves like a node of an earlier release: see earlier.go.

// Lead synchronizes all tables of this node, and returns when ctx ends with the leadership.
//
// Deprecated: Use Join.
func (s *Syncer) Lead(ctx context.Context, svc *service.Service) {
	node := svc.Node().Node
	self := cluster.Server{ID: node.ID(), Name: node.Name(), IsAlive: true, IsLeader: true}
	unshared := board.Open(node, "", s.config.Logger)
	c := s.join(svc, unshared, func() (cluster.Server, bool) { return self, true })
	c.Run(ctx)

	s.coordinator.Store(nil)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.showLocked(nil)
}

// Run asks the leader for its sources until ctx ends.
//
// Deprecated: Use Join.
func (s *Syncer) Run(ctx context.Context, node *cluster.Node) {
	task.Every(ctx, s.compareInterval(), func() {
		if node.LeaderID() != node.ID() {
			// If there is no leader, the previous answer stays in effect until the next round.
			s.askEarlierLeader(ctx, node)
		}
	})
}

// Stalls returns the stale tables.
//
// Deprecated: Use [Syncer.StaleTables].
func (s *Syncer) Stalls() []api.StaleTable {
	return s.StaleTables()
}

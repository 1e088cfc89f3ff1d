package sourcesync

import (
	"testing"

	"postraft/fsm/packed"
	"postraft/ops/opstest"
)

// TestCoordinator_CollectProposals ensures that a joint import gets no proposal that is outdated, or whose node no longer imports its table.
func TestCoordinator_CollectProposals(t *testing.T) {
	node := opstest.NewNode(t, nil)
	c := &Coordinator{syncer: New(Config{}), node: node.Node}
	var self watcher
	self.ID = node.ID()
	self.IsAlive = true
	c.site.Store(&site{watchers: map[string][]watcher{"own": {self}, "current": {self}, "outdated": {self}}})
	for _, name := range []string{"own", "current", "outdated", "unwatched"} {
		opstest.Import(t, node, name, opstest.Pairs("key", "1"))
		base, _ := node.FSM().State().Table(name)
		c.syncer.proposals.add(newProposal(name, base.Permanent(), new(packed.Table)))
	}
	opstest.Import(t, node, "outdated", opstest.Pairs("key", "2"))

	got := c.collectProposals(t.Context(), node.FSM().State(), "own")
	if len(got) != 1 || got[0].Table != "current" {
		t.Errorf("the proposals are %+v", got)
	}
}

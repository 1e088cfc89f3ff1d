package sourcesync_test

import (
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/ops/tables"
)

// TestSite_ChangeArrives ensures that a change in a source is on all nodes a second after the interval, whichever node leads.
func TestSite_ChangeArrives(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3)
		s.start(s.Nodes[0], "a")
		s.start(s.Nodes[1], "")
		s.start(s.Nodes[2], "")
		s.awaitSoleReader(s.Nodes[0])
		for _, leader := range s.Nodes {
			s.elect(leader)
			s.write("a", "k "+leader.Name()+"\n")
			time.Sleep(interval + time.Second)
			for _, node := range s.Nodes {
				node.Want("t", "k", leader.Name())
			}
		}
	})
}

// TestSite_ScheduleResumesAfterManualSync ensures that the long pause after a refusal ends with the sync that an operator forces.
// The table no longer counts as stale then, so mail for a new mailbox would be rejected for the rest of the pause.
func TestSite_ScheduleResumesAfterManualSync(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 1)
		node := s.Leader()
		s.start(node, "")
		sources := s.definition(node, "a")
		sources[0].IsAdaptive = true
		sources[0].Every = time.Minute
		s.agent(node).Configure(sources, "")
		s.allStale(noneStale)

		s.write("a", "")
		s.allStale("was refused")
		if _, err := s.sync(node, tables.ImportOptions{Force: true}); err != nil {
			t.Fatal(err)
		}
		s.write("a", "new mailbox\n")
		time.Sleep(3 * time.Second)
		node.Want("t", "new", "mailbox")
	})
}

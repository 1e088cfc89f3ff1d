package sourcesync_test

import (
	"testing"
	"time"

	"postraft/dict/testkit"
)

// TestSite_ChangeArrives ensures that a change in a source is on all nodes a second after the interval, whichever node leads.
func TestSite_ChangeArrives(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3)
		s.start(s.Nodes[0], "a")
		s.start(s.Nodes[1], "")
		s.start(s.Nodes[2], "")
		s.isReadBy(s.Nodes[0])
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

package rescue_test

import (
	"testing"
	"time"

	"postraft/cluster/clustertest"
	"postraft/cluster/rescue"
	"postraft/cluster/store"
	"postraft/dict/base/testkit"
	"postraft/fsm/standby"
)

// TestRead_OlderCopy ensures that a standby copy does not replace a damaged log whose readable part is newer. The agent writes that copy
// in the background, so it can lack acknowledged writes.
func TestRead_OlderCopy(t *testing.T) {
	damages := map[string]func(*stoppedNode){
		"truncated log": (*stoppedNode).truncateLog,
		"missing votes": func(s *stoppedNode) { s.remove(store.VoteFile) },
	}
	for name, damage := range damages {
		t.Run(name, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				s := newStoppedNodeWithOlderCopy(t)
				damage(s)

				got, err := rescue.Read(string(s.Dir))
				s.must(err)
				value, _, err := got.State.Lookup("t", []byte("first"))
				s.must(err)
				if string(value) != "new" || got.Standby != nil || got.StandbyErr != nil {
					t.Errorf("the value is %q, want the log's value \"new\"; the result is %+v", value, got)
				}
			})
		})
	}
}

// newStoppedNodeWithOlderCopy returns a node whose standby copy lacks the last two writes of its log.
func newStoppedNodeWithOlderCopy(t *testing.T) *stoppedNode {
	n := clustertest.New(t, 1).Leader()
	n.Create("t")
	n.Put("t", "first", "old")
	older := standby.Select(n.FSM().State(), func(string) bool { return false })
	n.Put("t", "first", "new")
	n.Put("t", "second", "value")
	n.Kill()

	s := &stoppedNode{Dir: store.Dir(n.Config.DataDir), t: t}
	s.saved = standby.Copy{State: older, Confirmed: time.Now()}
	s.must(s.saved.Save(string(s.Dir)))
	return s
}

package cluster_test

import (
	"testing"

	"github.com/hashicorp/raft"

	"postraft/cluster/clustertest"
)

// TestNode_CommitsOnlyTheLeadersEntries ensures that a node does not commit what a former leader has left in its log, when the next
// leader has committed other entries with these indexes and has not sent them yet.
func TestNode_CommitsOnlyTheLeadersEntries(t *testing.T) {
	t.Parallel()
	c := clustertest.New(t, 2)
	n := c.Followers()[0]
	n.Create("t")
	c.Leader().Kill()
	n.Receive(raft.AppendEntriesRequest{Term: 100}) // late messages of the killed leader are ignored from here on
	last, lastTerm := n.LastEntry()
	entry := func(after, term uint64) *raft.Log {
		return &raft.Log{Index: last + after, Term: term, Type: raft.LogNoop}
	}
	for _, step := range []struct {
		name         string
		term         uint64
		entries      []*raft.Log
		commit, want uint64
	}{
		{"the former leader's entries", 200, []*raft.Log{entry(1, 200), entry(2, 200)}, last, last},
		{"no entries", 300, nil, last + 2, last},
		{"only the common entry", 300, []*raft.Log{entry(1, 200)}, last + 2, last + 1},
		{"all entries", 300, []*raft.Log{entry(1, 200), entry(2, 300)}, last + 2, last + 2},
	} {
		accepted := n.Receive(raft.AppendEntriesRequest{Term: step.term, PrevLogEntry: last, PrevLogTerm: lastTerm,
			Entries: step.entries, LeaderCommitIndex: step.commit})
		if got := n.Status().CommitIndex; !accepted || got != step.want {
			t.Errorf("%s: accepted %v, commit index %d, want %d", step.name, accepted, got, step.want)
		}
	}
}

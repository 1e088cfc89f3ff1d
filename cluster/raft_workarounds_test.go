package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/hashicorp/raft"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/dict/base/testkit"
)

// TestNode_CommitsOnlyTheLeadersEntries ensures that a node does not commit what a former leader has left in its log, when the next
// leader has committed other entries with these indexes and has not sent them yet.
func TestNode_CommitsOnlyTheLeadersEntries(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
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
	})
}

// TestNode_AfterSnapshot ensures that a node needs no snapshot twice.
func TestNode_AfterSnapshot(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 2)
		n := c.Followers()[0]
		c.Leader().Kill()
		// The election that the leader's end causes raises the term. It must come before the messages of the test.
		c.Eventually("the node has called an election", func() error {
			if state := n.Status().State; state != "candidate" {
				return fmt.Errorf("it is a %s", state)
			}
			return nil
		})
		receiveTwice := func(snapshot, term uint64) {
			t.Helper()
			m := raft.AppendEntriesRequest{Term: term, PrevLogEntry: snapshot, PrevLogTerm: term}
			for i := range uint64(5) {
				m.Entries = append(m.Entries, &raft.Log{Index: snapshot + 1 + i, Term: term, Type: raft.LogNoop})
			}
			if first, again := n.Receive(m), n.Receive(m); !first || !again {
				t.Errorf("entries after snapshot %d accepted: %v; after a lost answer: %v", snapshot, first, again)
			}
		}
		if err := n.ReceiveSnapshot(1000, 100); err != nil {
			t.Fatal(err)
		}
		receiveTwice(1000, 100)
		for _, late := range []uint64{1000, 1003} {
			err := n.ReceiveSnapshot(late, 100)
			if index, term := n.LastEntry(); err != nil || index != 1005 || term != 100 {
				t.Fatalf("after the late snapshot %d, the log ends with entry %d of term %d: %v", late, index, term, err)
			}
		}

		if err := n.ReceiveSnapshot(1002, 200); err != nil { // it conflicts with the end of the log
			t.Fatal(err)
		}
		c.Eventually("the node asks for a restart", func() error {
			if !errors.Is(n.Err(), cluster.ErrRestart) {
				return fmt.Errorf("error %v", n.Err())
			}
			return nil
		})
		n.Start()
		receiveTwice(1002, 200)
	})
}

// TestNode_SendsOnlySafeMessages ensures that a node sends no entries in the name of a former term.
func TestNode_SendsOnlySafeMessages(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 2)
		m := &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 1, PrevLogTerm: 1, LeaderCommitIndex: 2}
		if err := c.Nodes[0].Send(c.Nodes[1].Node, m); !errors.Is(err, raft.ErrLeadershipLost) {
			t.Errorf("a message of a former term: %v", err)
		}
	})
}

// TestNode_MovesWhileWriting has the race detector watch a leader that changes the address of a follower and sends it entries.
// Each change needs that follower, as there are two voters.
func TestNode_MovesWhileWriting(t *testing.T) {
	t.Parallel()
	c := clustertest.New(t, 2)
	writer := c.Leader()
	writer.Create("t")
	ctx, stop := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	defer writing.Wait()
	defer stop()
	writing.Go(func() {
		for ctx.Err() == nil {
			if err := writer.TryPut("t", "k", "v", testkit.Patience); err != nil {
				t.Errorf("write during a move: %v", err)
				return
			}
		}
	})
	for i := range 30 {
		c.Eventually("the address is changed", func() error {
			return c.Leader().Move(c.Followers()[0].Node, fmt.Sprint("127.0.0.1:", 1+i))
		})
	}
}

package board_test

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/board"
	"postraft/cluster/clustertest"
	"postraft/dict/base/testkit"
)

const subject board.Subject = "weather"

// A site is a cluster whose nodes have boards.
type site struct {
	*testing.T
	*clustertest.Cluster
	dir    string
	boards sync.Map // of *board.Board, by node name
	stops  map[string]func()
}

func newSite(t *testing.T, size int) *site {
	s := &site{T: t, dir: t.TempDir(), stops: map[string]func(){}}
	s.Cluster = clustertest.New(t, size, func(cfg *cluster.Config) {
		name := cfg.Name
		cfg.Handlers = map[cluster.Topic]cluster.Handler{
			cluster.TopicBoard: func(ctx context.Context, from string, question []byte) ([]byte, error) {
				if b, isOpen := s.boards.Load(name); isOpen {
					return b.(*board.Board).Answer(ctx, from, question)
				}
				return nil, cluster.ErrClosed
			},
		}
	})
	for _, node := range s.Nodes {
		s.open(node)
		s.post(node, "first")
	}
	return s
}

func (s *site) open(node *clustertest.Node) {
	b := board.Open(node.Node, filepath.Join(s.dir, node.Name()), slog.New(slog.DiscardHandler))
	s.boards.Store(node.Name(), b)
	ctx, cancel := context.WithCancel(s.Context())
	var running sync.WaitGroup
	running.Go(func() { b.Run(ctx) })
	s.stops[node.Name()] = func() {
		cancel()
		running.Wait()
	}
	s.Cleanup(s.stops[node.Name()])
}

func (s *site) kill(node *clustertest.Node) {
	s.stops[node.Name()]()
	s.boards.Delete(node.Name())
	node.Kill()
}

func (s *site) board(node *clustertest.Node) *board.Board {
	b, _ := s.boards.Load(node.Name())
	return b.(*board.Board)
}

func (s *site) post(node *clustertest.Node, content string) {
	if err := board.Post(s.board(node), subject, content); err != nil {
		s.Fatal(err)
	}
}

// expect ensures that some nodes have these records after a moment.
func (s *site) expect(want string, nodes ...*clustertest.Node) {
	s.Helper()
	time.Sleep(time.Second)
	for _, node := range nodes {
		var got []string
		for _, entry := range s.board(node).Read(subject) {
			got = append(got, fmt.Sprintf("%s=%s", entry.Name, strings.Trim(string(entry.Content), `"`)))
		}
		if strings.Join(got, " ") != want {
			s.Fatalf("%s has %q, want %q", node.Name(), got, want)
		}
	}
}

func TestBoard_KnowsEveryServer(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3)
		n1, n2, n3 := s.Nodes[0], s.Nodes[1], s.Nodes[2]
		s.expect("n1=first n2=first n3=first", n1, n2, n3)

		s.kill(n2)
		s.Leader()
		s.post(n3, "second")
		s.expect("n1=first n2=first n3=second", n1, n3)

		// The node that has missed the record learns it although its author is down.
		s.kill(n3)
		n2.Start()
		s.open(n2)
		s.Leader()
		s.expect("n1=first n2=first n3=second", n1, n2)

		// After a restart of all that are left, only their files have it.
		s.kill(n1)
		s.kill(n2)
		n1.Start()
		s.open(n1)
		s.expect("n1=first n2=first n3=second", n1)

		n2.Start()
		s.open(n2)
		if err := s.Leader().Remove(t.Context(), "n3"); err != nil {
			t.Fatal(err)
		}
		s.expect("n1=first n2=first", n1, n2)
	})
}

func TestBoard_AuthorLosesItsFile(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 2)
		s.expect("n1=first n2=first", s.Nodes...)
		s.stops["n2"]()
		s.dir = t.TempDir()
		s.open(s.Nodes[1])
		s.post(s.Nodes[1], "second")
		s.expect("n1=first n2=second", s.Nodes...)
	})
}

// TestBoard_FollowsTheLeader ensures that the boards notice a new leader although nobody posts anything.
func TestBoard_FollowsTheLeader(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3)
		const records = "n1=first n2=first n3=first"
		s.expect(records, s.Nodes...)

		previous := s.Leader()
		s.kill(previous)
		leader := s.Leader()
		s.expect(records, leader)
		for _, node := range s.Nodes {
			if node == previous {
				continue
			}
			if id, ok := s.board(node).Leader(); !ok || id != leader.ID() {
				t.Errorf("the leader of %s is %q (known: %t), want %s", node.Name(), id, ok, leader.Name())
			}
		}
	})
}

// TestBoard_Broadcast ensures that a record is on all nodes when Broadcast returns, although no node makes rounds.
func TestBoard_Broadcast(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3)
		s.expect("n1=first n2=first n3=first", s.Nodes...)
		for _, stop := range s.stops {
			stop()
		}
		s.post(s.Nodes[1], "urgent")
		s.board(s.Nodes[1]).Broadcast(t.Context())
		s.expect("n1=first n2=urgent n3=first", s.Nodes...)
	})
}

package sourcesync_test

import (
	"bytes"
	"context"
	"log/slog"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/dict/base/testkit"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/source/filestate"
	"postraft/ops/watchedfiles/filewatch"
)

// These tests share one invariant: after an interruption, a node calls the table "t" current only if it has the key "new", which the
// source or file has gained in the meantime.

// staleUntilDelivered checks the invariant on some nodes, until the table is current on all of them.
func (s *site) staleUntilDelivered(nodes ...*clustertest.Node) {
	s.Helper()
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		current := 0
		for _, node := range nodes {
			if _, isCutOff := node.Outage(); isCutOff || len(s.agent(node).StaleTables()) > 0 {
				continue
			}
			if _, found, _ := node.FSM().State().Lookup("t", []byte("new")); !found {
				s.Fatalf("the table is current on %s, but lacks the new entry", node.Name())
			}
			current++
		}
		if current == len(nodes) {
			return
		}
	}
	s.Fatal("the table is still stale after a minute")
}

// startHourly starts an agent whose source is read so rarely that only a request can explain a sync.
func (s *site) startHourly(node *clustertest.Node) {
	definition := s.definition(node, "a")
	definition[0].Every = time.Hour
	s.startWith(node, definition)
}

// startWatcher starts an agent that watches the file "a". digest stands for the file in which the agent remembers its last import.
func (s *site) startWatcher(node *clustertest.Node, digest *string) {
	path := filepath.Join(s.dir, "a")
	s.start(node, "", cluster.WatchedFile{Table: "t", Path: path})
	s.starts[node] = func() { s.startWatcher(node, digest) }
	a := s.agent(node)
	watcher := &filewatch.Watcher{
		Table:          "t",
		Path:           path,
		Poll:           time.Second, // The simulated clock would wait for the kernel's notifications.
		To:             a.coordinator.FileImporter(),
		Logger:         slog.New(slog.DiscardHandler),
		BeforePoll:     func(ctx context.Context) filestate.Poll { return a.BeginFilePoll(ctx, "t") },
		AfterPoll:      func(report filestate.Report) { a.ReportFile("t", report) },
		ImportedDigest: *digest,
		SaveDigest: func(imported string) error {
			*digest = imported
			return nil
		},
	}
	ctx, cancel := context.WithCancel(s.Context())
	var watching sync.WaitGroup
	watching.Go(func() { watcher.Run(ctx) })
	stopAgent := a.stop
	a.stop = func() {
		cancel()
		watching.Wait()
		stopAgent()
	}
	s.Cleanup(a.stop)
}

// withEachImporter runs a test on a site on which one follower imports the table from a source, and on one where it watches a file.
// The table is current at first.
func withEachImporter(t *testing.T, test func(s *site, leader, importer, other *clustertest.Node)) {
	for kind, startImporter := range map[string]func(*site, *clustertest.Node){
		"source": (*site).startHourly,
		"file":   func(s *site, node *clustertest.Node) { s.startWatcher(node, new(string)) },
	} {
		t.Run(kind, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				s := newSite(t, 3)
				leader, importer, other := s.Leader(), s.Followers()[0], s.Followers()[1]
				s.start(leader, "")
				s.start(other, "")
				startImporter(s, importer)
				s.allStale(noneStale)
				test(s, leader, importer, other)
			})
		})
	}
}

// restoreWithoutNewEntry gives the table the new entry, and returns a function that restores a snapshot from before that.
func (s *site) restoreWithoutNewEntry(leader, other *clustertest.Node) (restore func()) {
	svc := s.agent(leader).service
	var snapshot bytes.Buffer
	if err := svc.SaveSnapshot(s.Context(), &snapshot); err != nil {
		s.Fatal(err)
	}
	s.kill(other)
	s.write("a", "k a\nnew a\n")
	s.restart(other)
	s.allStale(noneStale)
	other.Want("t", "new", "a")
	return func() {
		if _, err := svc.Session(auth.Job()).RestoreSnapshot(s.Context(), &snapshot, nil, service.WriteOptions{}); err != nil {
			s.Fatal(err)
		}
	}
}

func TestInterruption_RestartOfAnotherNode(t *testing.T) {
	withEachImporter(t, func(s *site, leader, importer, other *clustertest.Node) {
		s.kill(other)
		s.write("a", "k a\nnew a\n")
		s.restart(other)
		s.staleUntilDelivered(other)
	})
}

func TestInterruption_ImporterReturns(t *testing.T) {
	withEachImporter(t, func(s *site, leader, importer, other *clustertest.Node) {
		s.kill(importer)
		s.allStale("is unreachable")
		s.write("a", "k a\nnew a\n")
		s.restart(importer)
		s.staleUntilDelivered(s.Nodes...)
	})
}

func TestInterruption_QuorumReturns(t *testing.T) {
	withEachImporter(t, func(s *site, leader, importer, other *clustertest.Node) {
		s.kill(leader)
		s.kill(other)
		time.Sleep(5 * time.Second)
		s.write("a", "k a\nnew a\n")
		s.restart(other)
		s.staleUntilDelivered(importer, other)
	})
}

func TestInterruption_Restore(t *testing.T) {
	withEachImporter(t, func(s *site, leader, importer, other *clustertest.Node) {
		s.restoreWithoutNewEntry(leader, other)()
		s.staleUntilDelivered(s.Nodes...)
	})
}

func TestInterruption_RestoreWhileImporterIsDown(t *testing.T) {
	withEachImporter(t, func(s *site, leader, importer, other *clustertest.Node) {
		restore := s.restoreWithoutNewEntry(leader, other)
		s.kill(importer)
		restore()
		s.restart(importer)
		s.staleUntilDelivered(s.Nodes...)
	})
}

// TestInterruption_SparesOtherNodes ensures that the restart of one node makes no table stale on the others.
func TestInterruption_SparesOtherNodes(t *testing.T) {
	withEachImporter(t, func(s *site, leader, importer, other *clustertest.Node) {
		s.kill(other)
		s.restart(other)
		for end := time.Now().Add(staleWithin); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
			if stale := append(s.agent(leader).StaleTables(), s.agent(importer).StaleTables()...); len(stale) > 0 {
				s.Fatalf("the other nodes have the stale tables %v", stale)
			}
		}
		s.allCurrent()
	})
}

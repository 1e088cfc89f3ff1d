package sourcesync_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/host/task"
	"postraft/ops/opstest"
	"postraft/ops/source/filestate"
	"postraft/ops/tables"
)

// staleWithin is how soon a table counts as stale, on the simulated clock.
const staleWithin = 15 * time.Second

// staleByNode returns the stale tables that deserve a warning on each running node, as text.
func (s *site) staleByNode() map[string]string {
	texts := map[string]string{}
	for name, value := range s.agents.Range {
		isTransient := func(entry api.StaleTable) bool { return entry.Transient }
		texts[name.(string)] = fmt.Sprint(slices.DeleteFunc(slices.Clone(value.(*agent).StaleTables()), isTransient))
	}
	return texts
}

// noneStale is the text of a node without stale tables.
const noneStale = "[]"

// allStale checks that after staleWithin all running nodes have the same stale tables, which contain the text.
func (s *site) allStale(text string) {
	s.Helper()
	time.Sleep(staleWithin)
	if text == noneStale {
		s.allCurrent()
	}
	texts := s.staleByNode()
	for _, stale := range texts {
		if !strings.Contains(stale, text) || stale != texts[s.Leader().Name()] {
			s.Fatalf("want %q on all nodes, got %q", text, texts)
		}
	}
}

// allCurrent checks that no running node has a stale table, not even a transient one.
func (s *site) allCurrent() {
	s.Helper()
	for name, value := range s.agents.Range {
		if stale := value.(*agent).StaleTables(); len(stale) > 0 {
			s.Fatalf("%s has the stale tables %v", name, stale)
		}
	}
}

// remainStale checks that the stale tables of all running nodes contain the text at every moment of the next staleWithin.
func (s *site) remainStale(text string) {
	s.Helper()
	for end := time.Now().Add(staleWithin); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		for name, stale := range s.staleByNode() {
			if !strings.Contains(stale, text) {
				s.Fatalf("%s has %s, want %q", name, stale, text)
			}
		}
	}
}

// TestStaleTables_Source ensures that all nodes agree on a source that fails, is refused or has lost its reader, and that neither an
// election nor a restart makes the table current.
func TestStaleTables_Source(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3)
		leader, owner, other := s.Leader(), s.Followers()[0], s.Followers()[1]
		s.start(leader, "")
		s.start(owner, "a")
		s.start(other, "")
		s.remainStale(noneStale)

		s.block(owner)
		s.allStale("its source fails on " + owner.Name())
		since := s.agent(other).StaleTables()[0].Since.Local().Format(time.DateTime)
		s.elect(other)
		s.remainStale(since)
		s.kill(owner)
		owner.Start()
		s.start(owner, "a")
		s.remainStale(since)

		s.write("a", "")
		s.unblock(owner)
		s.allStale("was refused")
		s.write("a", "k a\n")
		s.allStale(noneStale)
		s.kill(owner)
		s.allStale("is unreachable")
	})
}

// TestStaleTables_FailedManualSync ensures that a failure which "source sync" finds makes the table stale long before the next scheduled
// sync.
func TestStaleTables_FailedManualSync(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 2)
		reader, other := s.Leader(), s.Followers()[0]
		s.startHourly(reader)
		s.start(other, "")
		s.allStale(noneStale)

		s.block(reader)
		if _, err := s.sync(other, tables.ImportOptions{}); err == nil {
			t.Fatal("the sync of a failing source has succeeded")
		}
		s.allStale("its source fails on " + reader.Name())

		s.unblock(reader)
		if _, err := s.sync(other, tables.ImportOptions{}); err != nil {
			t.Fatal(err)
		}
		s.allStale(noneStale)
	})
}

// TestStaleTables_OrdinaryFailover ensures that the crash of a leader that is also the reader causes no warning, if a standby can read.
func TestStaleTables_OrdinaryFailover(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3)
		s.kill(s.startLeaderFirst("a"))
		s.remainStale(noneStale)
		s.allCurrent()
	})
}

// TestStaleTables_LaggingReplica ensures that a standby with a lagging database removes nothing unless it is forced to, and that the
// original reader gets the source back.
func TestStaleTables_LaggingReplica(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3)
		other := s.Followers()[0]
		s.write("a-"+s.Leader().Name(), "k a\nnewest a\n")
		reader := s.startLeaderFirst("a")
		s.kill(reader)
		s.allStale("may lag")
		s.allReport("postraft source sync t --force")
		other.Want("t", "newest", "a")

		reader.Start()
		s.start(reader, "a")
		s.awaitSoleReader(reader)
		s.allStale(noneStale)

		s.block(reader)
		s.allReport("may lag")
		if result, err := s.sync(other, tables.ImportOptions{Force: true}); err != nil || result.Removed != 1 {
			t.Errorf("a forced sync: %+v, %v", result, err)
		}
		s.allStale(noneStale)
	})
}

// startLeaderFirst gives all nodes the source, and returns its reader, which is the leader.
func (s *site) startLeaderFirst(file string) *clustertest.Node {
	reader := s.Leader()
	s.start(reader, file)
	s.awaitSoleReader(reader)
	for _, node := range s.Followers() {
		s.start(node, file)
	}
	s.awaitSoleReader(reader)
	return reader
}

// TestStaleTables_VanishedSource ensures that a source is remembered without its definition or its node, until it is forgotten, and that a
// node which was down does not bring it back.
func TestStaleTables_VanishedSource(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3)
		leader, owner, other := s.Leader(), s.Followers()[0], s.Followers()[1]
		s.start(leader, "")
		s.start(owner, "a")
		s.start(other, "")
		s.awaitSoleReader(owner)
		if err := s.agent(other).Forget("t"); !api.HasKind(err, api.Refused) {
			t.Errorf("forgetting a source that is defined: %v", err)
		}

		s.agent(owner).Configure(nil, "")
		s.allStale("no node defines its source")
		s.kill(other)
		if err := s.agent(owner).Forget("t"); err != nil {
			t.Fatal(err)
		}
		other.Start()
		s.start(other, "")
		s.allStale(noneStale)
		s.allReport("")
		other.Want("t", "k", "a")

		s.agent(owner).Configure(s.definition(owner, "a"), "")
		s.awaitSoleReader(owner)
		s.kill(owner)
		time.Sleep(staleWithin)
		if err := leader.Remove(t.Context(), owner.Name()); err != nil {
			t.Fatal(err)
		}
		s.allStale("no node defines its source")
		s.allReport("postraft source forget t")
	})
}

// TestStaleTables_RemovedWatcher ensures that a table is stale once the last node that watches its file has been removed, but not once that
// node has stopped watching.
func TestStaleTables_RemovedWatcher(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3)
		leader, owner, other := s.Leader(), s.Followers()[0], s.Followers()[1]
		s.start(leader, "")
		s.start(owner, "a")
		s.start(other, "")
		s.awaitSoleReader(owner)
		s.agent(owner).Configure(nil, "")
		files := []cluster.WatchedFile{{Table: "t", Path: "/file"}}

		s.agent(owner).SetWatchedFiles(files)
		s.agent(owner).ReportFile("t", filestate.Report{State: filestate.Failed})
		s.allStale("/file")
		s.agent(owner).SetWatchedFiles(nil)
		s.allStale(noneStale)

		s.agent(owner).SetWatchedFiles(files)
		s.agent(owner).ReportFile("t", filestate.Report{State: filestate.Failed})
		s.allStale("/file")
		if source := s.agent(other).Registered()["t"]; source != "watch_file:/file" {
			t.Errorf("a snapshot file would record the source %q", source)
		}
		s.kill(owner)
		time.Sleep(staleWithin)
		if err := leader.Remove(t.Context(), owner.Name()); err != nil {
			t.Fatal(err)
		}
		s.allStale("no node defines its source")
		s.allReport("watch_file:/file")
		s.allReport("postraft adopt --apply --keep --watch t;")
		if err := s.agent(other).Forget("t"); err != nil {
			t.Fatal(err)
		}
		s.allStale(noneStale)
	})
}

// TestStaleTables_RevertedPublisher ensures that a table stays stale after the node whose Postfix reads the file has stopped watching it,
// until that node watches it again, or an operator forgets the file.
func TestStaleTables_RevertedPublisher(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3)
		for _, node := range s.Nodes {
			s.start(node, "")
		}
		owner, other := s.agent(s.Followers()[0]), s.agent(s.Followers()[1])
		opstest.Import(t, tables.Node{Node: s.Leader().Node}, "t", opstest.Pairs("a", "1"))
		publishAndRevert := func() {
			owner.SetWatchedFiles([]cluster.WatchedFile{{Table: "t", Path: "/file"}})
			// The watch begins before the migration is recorded, and ends after the revert is.
			for _, isPublished := range []bool{false, true, false} {
				owner.ReportFile("t", filestate.Report{State: filestate.Failed, IsPublished: isPublished})
				s.allStale("/file")
			}
			owner.SetWatchedFiles(nil)
			s.allStale("no node defines its source")
		}

		publishAndRevert()
		publishAndRevert()
		s.allReport("watch_file:/file")
		if err := other.Forget("t"); err != nil {
			t.Fatal(err)
		}
		s.allStale(noneStale)
	})
}

// TestStaleTables_WatchedFiles ensures that all nodes agree on what the states of two nodes' files mean for their table.
func TestStaleTables_WatchedFiles(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3)
		for _, node := range s.Nodes {
			s.start(node, "")
		}
		first, second := s.agent(s.Followers()[0]), s.agent(s.Followers()[1])
		first.SetWatchedFiles([]cluster.WatchedFile{{Table: "t", Path: "/first"}})
		second.SetWatchedFiles([]cluster.WatchedFile{{Table: "t", Path: "/second"}})
		var reporting sync.WaitGroup
		t.Cleanup(reporting.Wait)
		for _, test := range []struct {
			first, second filestate.State
			want          string
			wantImports   bool // an operator may import into the table
		}{
			{first: filestate.Imported, second: filestate.Failed, want: "/second", wantImports: true},
			{first: filestate.Imported, second: filestate.Outdated, want: noneStale, wantImports: true},
			{first: filestate.Missing, second: filestate.Missing, want: "is missing", wantImports: true},
			{first: filestate.Delayed, second: filestate.Imported, want: "is delayed"},
			{first: filestate.Missing, second: filestate.Imported, want: noneStale},
		} {
			ctx, stop := context.WithCancel(t.Context())
			report := func() {
				first.ReportFile("t", filestate.Report{State: test.first, ReadAt: first.BeginFilePoll(ctx, "t").Index})
				second.ReportFile("t", filestate.Report{State: test.second, ReadAt: second.BeginFilePoll(ctx, "t").Index})
			}
			reporting.Go(func() { task.Every(ctx, time.Second, report) })
			s.allStale(test.want)
			testkit.Eventually(t, "all nodes agree on imports", func() error {
				for _, node := range s.Nodes {
					if s.agent(node).IsFileMissingOrRefused("t") != test.wantImports {
						return fmt.Errorf("%s disagrees with %+v", node.Name(), test)
					}
				}
				return nil
			})
			stop()
			reporting.Wait()
		}
		s.allStale("is overdue")
	})
}

// TestSyncer_WatchedFiles ensures that every node learns of a watched file, and of its end.
func TestSyncer_WatchedFiles(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3)
		for _, node := range s.Nodes {
			s.start(node, "")
		}
		owner := s.Followers()[0]
		for _, want := range [][]cluster.WatchedFile{{{Node: owner.Name(), Table: "t", Path: "/file"}}, nil} {
			s.agent(owner).SetWatchedFiles(want)
			testkit.Eventually(t, "all nodes know the files", func() error {
				for _, node := range s.Nodes {
					got := s.agent(node).WatchedFiles()
					if !slices.Equal(got, want) {
						return fmt.Errorf("%s knows %v, want %v", node.Name(), got, want)
					}
				}
				return nil
			})
		}
	})
}

// TestStaleTables_HeldFile ensures that a table is stale while its watcher holds back a large deletion, and that this causes a warning only
// if it lasts much longer than the watcher's wait.
func TestStaleTables_HeldFile(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 1)
		s.start(s.Leader(), "")
		agent := s.agent(s.Leader())
		agent.SetWatchedFiles([]cluster.WatchedFile{{Table: "t", Path: "/file"}})
		for _, wantWarning := range []bool{false, true} {
			for range 100 {
				agent.ReportFile("t", filestate.Report{State: filestate.Delayed, IsHeld: true})
				time.Sleep(time.Second)
			}
			if stale := agent.StaleTables(); len(stale) != 1 || stale[0].Transient == wantWarning {
				t.Errorf("got %#v, want a warning: %v", stale, wantWarning)
			}
		}
	})
}

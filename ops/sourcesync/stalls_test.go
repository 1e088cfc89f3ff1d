package sourcesync_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/dict/testkit"
	"postraft/ops/api"
	"postraft/ops/internal/support/filestate"
	"postraft/ops/internal/support/task"
	"postraft/ops/tables"
)

// stallLimit is how soon a table counts as stalled, on the simulated clock.
const stallLimit = 15 * time.Second

// stallsByNode returns the stalls that deserve a warning on each running node, as text.
func (s *site) stallsByNode() map[string]string {
	texts := map[string]string{}
	for name, value := range s.agents.Range {
		isTransient := func(stall api.StaleTable) bool { return stall.Transient }
		texts[name.(string)] = fmt.Sprint(slices.DeleteFunc(slices.Clone(value.(*agent).Stalls()), isTransient))
	}
	return texts
}

// noStalls is the text of a node without stalls.
const noStalls = "[]"

// allStall checks that after stallLimit all running nodes have the same stalls, which contain the text.
func (s *site) allStall(text string) {
	s.Helper()
	time.Sleep(stallLimit)
	if text == noStalls {
		s.allCurrent()
	}
	texts := s.stallsByNode()
	for _, stalls := range texts {
		if !strings.Contains(stalls, text) || stalls != texts[s.Leader().Name()] {
			s.Fatalf("want %q on all nodes, got %q", text, texts)
		}
	}
}

// allCurrent checks that no running node has a stall, not even a transient one.
func (s *site) allCurrent() {
	s.Helper()
	for name, value := range s.agents.Range {
		if stalls := value.(*agent).Stalls(); len(stalls) > 0 {
			s.Fatalf("%s has the stalls %v", name, stalls)
		}
	}
}

// stallsRemain checks that the stalls of all running nodes contain the text at every moment of the next stallLimit.
func (s *site) stallsRemain(text string) {
	s.Helper()
	for end := time.Now().Add(stallLimit); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		for name, stalls := range s.stallsByNode() {
			if !strings.Contains(stalls, text) {
				s.Fatalf("%s has %s, want %q", name, stalls, text)
			}
		}
	}
}

// TestStalls_Source ensures that all nodes agree on a source that fails, is refused or has lost its reader, and that neither an election
// nor a restart interrupts the stall.
func TestStalls_Source(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3)
		leader, owner, other := s.Leader(), s.Followers()[0], s.Followers()[1]
		s.start(leader, "")
		s.start(owner, "a")
		s.start(other, "")
		s.stallsRemain(noStalls)

		s.block(owner)
		s.allStall("its source fails on " + owner.Name())
		since := s.agent(other).Stalls()[0].Since.Local().Format(time.DateTime)
		s.elect(other)
		s.stallsRemain(since)
		s.kill(owner)
		owner.Start()
		s.start(owner, "a")
		s.stallsRemain(since)

		s.write("a", "")
		s.unblock(owner)
		s.allStall("was refused")
		s.write("a", "k a\n")
		s.allStall(noStalls)
		s.kill(owner)
		s.allStall("is unreachable")
	})
}

// TestStalls_FailedManualSync ensures that a failure which "source sync" finds makes the table stale long before the next scheduled sync.
func TestStalls_FailedManualSync(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 2)
		reader, other := s.Leader(), s.Followers()[0]
		s.startHourly(reader)
		s.start(other, "")
		s.allStall(noStalls)

		s.block(reader)
		if _, err := s.sync(other, tables.ImportOptions{}); err == nil {
			t.Fatal("the sync of a failing source has succeeded")
		}
		s.allStall("its source fails on " + reader.Name())

		s.unblock(reader)
		if _, err := s.sync(other, tables.ImportOptions{}); err != nil {
			t.Fatal(err)
		}
		s.allStall(noStalls)
	})
}

// TestStalls_OrdinaryFailover ensures that the crash of a leader that is also the reader causes no warning, if a standby can read.
func TestStalls_OrdinaryFailover(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3)
		s.kill(s.startAll("a"))
		s.stallsRemain(noStalls)
		s.allCurrent()
	})
}

// TestStalls_LaggingReplica ensures that a standby with an old copy of the data removes nothing unless it is forced to, and that the
// original reader gets the source back.
func TestStalls_LaggingReplica(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3)
		other := s.Followers()[0]
		s.write("a-"+s.Leader().Name(), "k a\nnewest a\n")
		reader := s.startAll("a")
		s.kill(reader)
		s.allStall("may lag")
		s.allReport("postraft source sync t --force")
		other.Want("t", "newest", "a")

		reader.Start()
		s.start(reader, "a")
		s.isReadBy(reader)
		s.allStall(noStalls)

		s.block(reader)
		s.allReport("may lag")
		if result, err := s.sync(other, tables.ImportOptions{Force: true}); err != nil || result.Removed != 1 {
			t.Errorf("a forced sync: %+v, %v", result, err)
		}
		s.allStall(noStalls)
	})
}

// startAll gives all nodes the source, and returns its reader, which is the leader.
func (s *site) startAll(file string) *clustertest.Node {
	reader := s.Leader()
	s.start(reader, file)
	s.isReadBy(reader)
	for _, node := range s.Followers() {
		s.start(node, file)
	}
	s.isReadBy(reader)
	return reader
}

// TestStalls_VanishedSource ensures that a source is remembered without its definition or its node, until it is forgotten, and that a node
// which was down does not bring it back.
func TestStalls_VanishedSource(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3)
		leader, owner, other := s.Leader(), s.Followers()[0], s.Followers()[1]
		s.start(leader, "")
		s.start(owner, "a")
		s.start(other, "")
		s.isReadBy(owner)
		if err := s.agent(other).Forget("t"); !api.HasKind(err, api.Refused) {
			t.Errorf("forgetting a source that is defined: %v", err)
		}

		s.agent(owner).Configure(nil, "")
		s.allStall("no node defines its source")
		s.kill(other)
		if err := s.agent(owner).Forget("t"); err != nil {
			t.Fatal(err)
		}
		other.Start()
		s.start(other, "")
		s.allStall(noStalls)
		s.allReport("")
		other.Want("t", "k", "a")

		s.agent(owner).Configure(s.definition(owner, "a"), "")
		s.isReadBy(owner)
		s.kill(owner)
		time.Sleep(stallLimit)
		if err := leader.Remove(t.Context(), owner.Name()); err != nil {
			t.Fatal(err)
		}
		s.allStall("no node defines its source")
		s.allReport("postraft source forget t")
	})
}

// TestStalls_RemovedWatcher ensures that a table is stale once the last node that watches its file has been removed, but not once that
// node has stopped watching.
func TestStalls_RemovedWatcher(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3)
		leader, owner, other := s.Leader(), s.Followers()[0], s.Followers()[1]
		s.start(leader, "")
		s.start(owner, "a")
		s.start(other, "")
		s.isReadBy(owner)
		s.agent(owner).Configure(nil, "")
		files := []cluster.WatchedFile{{Table: "t", Path: "/file"}}

		s.agent(owner).SetWatchedFiles(files)
		s.agent(owner).ReportFile("t", filestate.Report{State: filestate.Failed})
		s.allStall("/file")
		s.agent(owner).SetWatchedFiles(nil)
		s.allStall(noStalls)

		s.agent(owner).SetWatchedFiles(files)
		s.agent(owner).ReportFile("t", filestate.Report{State: filestate.Failed})
		s.allStall("/file")
		s.kill(owner)
		time.Sleep(stallLimit)
		if err := leader.Remove(t.Context(), owner.Name()); err != nil {
			t.Fatal(err)
		}
		s.allStall("no node defines its source")
		s.allReport("watch_file:/file")
		if err := s.agent(other).Forget("t"); err != nil {
			t.Fatal(err)
		}
		s.allStall(noStalls)
	})
}

// TestStalls_WatchedFiles ensures that all nodes agree on what the states of two copies of a file mean for their table.
func TestStalls_WatchedFiles(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3)
		for _, node := range s.Nodes {
			s.start(node, "")
		}
		first, second := s.agent(s.Followers()[0]), s.agent(s.Followers()[1])
		first.SetWatchedFiles([]cluster.WatchedFile{{Table: "t", Path: "/first"}})
		second.SetWatchedFiles([]cluster.WatchedFile{{Table: "t", Path: "/second"}})
		for _, test := range []struct {
			first, second filestate.State
			want          string
		}{
			{first: filestate.Imported, second: filestate.Failed, want: "/second"},
			{first: filestate.Imported, second: filestate.Outdated, want: noStalls},
			{first: filestate.Missing, second: filestate.Missing, want: "is missing"},
			{first: filestate.Delayed, second: filestate.Imported, want: "is delayed"},
			{first: filestate.Missing, second: filestate.Imported, want: noStalls},
		} {
			ctx, stop := context.WithCancel(t.Context())
			go task.Every(ctx, time.Second, func() {
				first.ReportFile("t", filestate.Report{State: test.first, ReadAt: first.BeginFilePoll(ctx, "t").Index})
				second.ReportFile("t", filestate.Report{State: test.second, ReadAt: second.BeginFilePoll(ctx, "t").Index})
			})
			s.allStall(test.want)
			stop()
		}
		s.allStall("is overdue")
	})
}

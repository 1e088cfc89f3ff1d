package sourcesync_test

import (
	"fmt"
	"testing"
	"time"

	"postraft/cluster/clustertest"
	"postraft/dict/base/testkit"
)

// One node, the reader, imports a table from its source. A node that wants to take over first makes trials, which read the source without
// importing it. These tests check which entries that node may remove afterwards. All sleeps advance a simulated clock.

// The tests of lagging nodes fill the table "t" from a file. A node's own replica of that file can lack the latest entry.
const (
	sourceFile  = "aliases"
	currentRows = "old ann\nrecent bob\n"
	laggingRows = "old ann\n"
)

// giveLaggingReplica makes a node read laggingRows, whatever the source file has.
func (s *site) giveLaggingReplica(node *clustertest.Node) {
	s.write(sourceFile+"-"+node.Name(), laggingRows)
}

// wantRecentEntryHeld checks that a reader with a lagging replica warns of the entry that it lacks, and does not remove it.
func (s *site) wantRecentEntryHeld(reader *clustertest.Node) {
	s.Helper()
	s.allReport("1 of the table's entries are missing")
	reader.Want("t", "recent", "bob")
}

// awaitReader waits until a wanted node has read all tables, and returns that node.
func (s *site) awaitReader(isWanted func(name string) bool) *clustertest.Node {
	s.Helper()
	var reader *clustertest.Node
	testkit.Within(s.T, time.Minute, "the tables have their reader", func() error {
		states := s.agent(s.Leader()).AskStates(s.Context())
		if len(states) != len(s.tables) {
			return fmt.Errorf("%+v", states)
		}
		for _, state := range states {
			if state.Reader != states[0].Reader || !isWanted(state.Reader) || state.Read.IsZero() {
				return fmt.Errorf("%+v", states)
			}
		}
		for _, node := range s.Nodes {
			if node.Name() == states[0].Reader {
				reader = node
			}
		}
		return nil
	})
	return reader
}

// replaceReader stops the reader, and waits until another node has taken over. It returns the stopped node.
func (s *site) replaceReader() *clustertest.Node {
	s.Helper()
	original := s.awaitReader(func(string) bool { return true })
	time.Sleep(5 * time.Second) // Only a reader whose first sync the leader has recorded gets its sources back.
	s.kill(original)
	s.awaitReader(func(name string) bool { return name != original.Name() })
	return original
}

// TestHandBack_Deletion ensures that a deletion takes effect whenever it falls into the return of the original reader, although that node has
// never synchronized the entry. Otherwise the entry would stay until an operator forces a sync.
func TestHandBack_Deletion(t *testing.T) {
	for delay := time.Duration(0); delay <= 1500*time.Millisecond; delay += 150 * time.Millisecond {
		t.Run(delay.String(), func(t *testing.T) {
			if delay%(750*time.Millisecond) != 0 {
				testkit.Long(t)
			}
			simulateDatabase(t, 3, func(s *site) {
				s.define("copy", "db1", aliasQuery)
				s.define("source", "db1", aliasDump)
				s.startAll()
				s.awaitNoneStale()

				original := s.replaceReader()
				s.server.Put("alias", "holiday@example.com ann@example.com")
				for name := range s.tables {
					s.within(time.Minute, name, "holiday@example.com", "ann@example.com")
				}

				s.restart(original)
				time.Sleep(delay)
				s.server.Delete("alias", "holiday")
				for name := range s.tables {
					s.within(time.Minute, name, "holiday@example.com", notFound)
				}
				s.awaitReader(func(name string) bool { return name == original.Name() })
				s.awaitNoneStale()
			})
		})
	}
}

// TestHandBack_LaggingReader ensures that an original reader whose data lags removes nothing, and still gets its source back.
func TestHandBack_LaggingReader(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3)
		original, standby := s.Followers()[0], s.Followers()[1]
		s.write(sourceFile, laggingRows)
		s.startWith(s.Leader(), nil)
		s.start(original, sourceFile)
		s.awaitSoleReader(original)
		s.start(standby, sourceFile)

		// The standby takes over, and imports a new entry.
		s.block(original)
		s.awaitSoleReader(standby)
		s.write(sourceFile, currentRows)
		time.Sleep(2 * interval)

		// The original reader returns without that entry.
		s.giveLaggingReplica(original)
		s.unblock(original)
		s.wantRecentEntryHeld(original)
	})
}

// TestHandBack_TrialBeforeFirstSync ensures that a lagging standby removes nothing because of a trial that it made before the first sync. At
// that time nobody knew where the entries of the table had come from, so the trial did not look for missing ones.
func TestHandBack_TrialBeforeFirstSync(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3)
		leader, reader, standby := s.Leader(), s.Followers()[0], s.Followers()[1]
		leader.Create("t")
		leader.Put("t", "old", "ann")
		leader.Put("t", "recent", "bob")
		s.write(sourceFile, currentRows)
		s.giveLaggingReplica(standby)

		// At first, no node can read the source.
		for _, node := range s.Nodes {
			s.block(node)
			s.start(node, sourceFile)
		}
		s.allReport("no access")
		time.Sleep(2 * interval) // The standbys begin their trials once the failure has lasted.

		// The standby makes a trial. The leader's agent is stopped, because it would make that node the reader.
		s.agent(leader).stop()
		s.unblock(standby)
		if trials := s.countReads(4 * interval); trials[standby.Name()] == 0 {
			t.Fatal("the standby has made no trial")
		}

		// Another node makes the first sync.
		s.block(standby)
		s.unblock(reader)
		time.Sleep(2*interval + time.Second) // The standby withdraws its offer after its next trial.
		s.start(leader, sourceFile)
		s.awaitSoleReader(reader)

		// The standby takes over while its trial is still recent.
		s.block(reader)
		s.unblock(standby)
		s.wantRecentEntryHeld(standby)
	})
}

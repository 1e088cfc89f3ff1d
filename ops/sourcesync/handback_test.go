package sourcesync_test

import (
	"fmt"
	"testing"
	"time"

	"postraft/cluster/clustertest"
	"postraft/dict/testkit"
)

// awaitReader waits until a wanted node has read all tables, and returns that node.
func (s *databaseSite) awaitReader(isWanted func(name string) bool) *clustertest.Node {
	s.Helper()
	var reader *clustertest.Node
	testkit.Within(s.T, time.Minute, "the tables have their reader", func() error {
		leader := s.Leader()
		states, err := s.agent(leader).LeaderStates(s.Context(), leader.Node)
		if err != nil || len(states) != len(s.tables) {
			return fmt.Errorf("%+v, %v", states, err)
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

// replaceReader starts a site with a source and a copy, and stops its reader until another node has taken over. It returns the stopped node.
func (s *databaseSite) replaceReader() *clustertest.Node {
	s.Helper()
	s.define("copy", "db1", aliasQuery)
	s.define("source", "db1", aliasDump)
	s.startAll()
	s.awaitStale()
	original := s.awaitReader(func(string) bool { return true })
	time.Sleep(5 * time.Second) // Only a reader whose first sync the leader has recorded gets its sources back.
	s.kill(original)
	s.awaitReader(func(name string) bool { return name != original.Name() })
	return original
}

func (s *databaseSite) restart(node *clustertest.Node) {
	node.Start()
	s.startWith(node, s.definedTables())
}

// TestHandBack_Deletion ensures that a deletion takes effect whenever it falls into the return of the original reader, although that node has
// never synchronized the entry. Otherwise the entry would stay until an operator forces a sync.
func TestHandBack_Deletion(t *testing.T) {
	for delay := time.Duration(0); delay <= 1500*time.Millisecond; delay += 150 * time.Millisecond {
		t.Run(delay.String(), func(t *testing.T) {
			simulateDatabase(t, 3, func(s *databaseSite) {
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
				s.awaitStale()
			})
		})
	}
}

// TestHandBack_LaggingReader ensures that an original reader whose data lags removes nothing, and still gets its source back.
func TestHandBack_LaggingReader(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3)
		original, standby := s.Followers()[0], s.Followers()[1]
		s.start(s.Leader(), "")
		s.start(original, "a")
		s.isReadBy(original)
		s.start(standby, "a")
		s.block(original)
		s.isReadBy(standby)
		s.write("a", "k a\nrecent a\n")
		time.Sleep(2 * interval)

		s.write("a-"+original.Name(), "k a\n")
		s.unblock(original)
		s.allReport("1 of the table's entries are missing")
		original.Want("t", "recent", "a")
	})
}

// TestHandBack_TrialBeforeFirstSync ensures that a lagging standby removes nothing because of a trial that it made before the first sync. At
// that time nobody knew where the entries of the table had come from, so the trial did not look for missing ones.
func TestHandBack_TrialBeforeFirstSync(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, 3)
		leader, reader, standby := s.Leader(), s.Followers()[0], s.Followers()[1]
		leader.Create("t")
		leader.Put("t", "k", "a")
		leader.Put("t", "recent", "a")
		s.write("a", "k a\nrecent a\n")
		s.write("a-"+standby.Name(), "k a\n")
		for _, node := range s.Nodes {
			s.block(node)
			s.start(node, "a")
		}
		s.allReport("no access")
		time.Sleep(2 * interval) // The standbys begin their trials once the failure has lasted.

		// Only the leader's agent can end the trials, by choosing another reader.
		s.agent(leader).stop()
		s.unblock(standby)
		if trials := s.countReads(4 * interval); trials[standby.Name()] == 0 {
			t.Fatal("the standby has made no trial")
		}
		s.block(standby)
		s.unblock(reader)
		time.Sleep(2*interval + time.Second) // The standby withdraws its offer after its next trial.
		s.start(leader, "a")
		s.isReadBy(reader)

		s.block(reader)
		s.unblock(standby)
		s.allReport("1 of the table's entries are missing")
		standby.Want("t", "recent", "a")
	})
}

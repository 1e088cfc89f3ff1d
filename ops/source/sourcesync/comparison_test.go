package sourcesync_test

// These tests stop the syncs of a site while its database keeps working. A table must count as behind exactly if it differs.

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/cluster/clustertest"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/opstest"
	"postraft/proxy/copylag"
)

// simulateComparisons runs a test twice: with sources that have originals, and with fallback copies.
func simulateComparisons(t *testing.T, size int, hosts string, test func(s *site)) {
	for kind, files := range map[string][]string{"sources": {mailboxDump, aliasDump}, "copies": {mailboxQuery, aliasQuery}} {
		t.Run(kind, func(t *testing.T) {
			simulateDatabase(t, size, func(s *site) {
				s.hasOriginals = true
				s.define("boxes", hosts, files[0])
				s.define("aliases", hosts, files[1])
				s.startAll()
				s.awaitNoneStale()
				time.Sleep(10 * time.Second)
				test(s)
			})
		})
	}
}

// readerAndOther returns the two nodes of a site.
func (s *site) readerAndOther() (reader, other *clustertest.Node) {
	state, _ := s.agent(s.Nodes[0]).SourceOf("aliases")
	if state.Reader == s.Nodes[0].Name() {
		return s.Nodes[0], s.Nodes[1]
	}
	return s.Nodes[1], s.Nodes[0]
}

// checkBehind returns an error unless exactly the named tables are behind on a node.
func (s *site) checkBehind(node *clustertest.Node, names ...string) error {
	for name := range s.tables {
		if record := s.agent(node).Lags().Record(name); record.IsBehind() != slices.Contains(names, name) {
			return fmt.Errorf("on %s, the record of %s is %+v, but these should be behind: %v", node.Name(), name, record, names)
		}
	}
	return nil
}

// wantBehindAfter lets some time pass, and ensures that exactly the named tables are behind then.
func (s *site) wantBehindAfter(pause time.Duration, node *clustertest.Node, names ...string) {
	s.Helper()
	time.Sleep(pause)
	if err := s.checkBehind(node, names...); err != nil {
		s.Error(err)
	}
}

// answerPostfix tells a node for some time that the server gives Postfix the answers of the table "aliases".
func (s *site) answerPostfix(node *clustertest.Node, period time.Duration) {
	for end := time.Now().Add(period); time.Now().Before(end); time.Sleep(5 * time.Second) {
		s.agent(node).Lags().NoteAnswer("aliases", time.Now(), copylag.NoDifference)
	}
}

// TestComparison_FindsDifferences ensures that a node without mail notices each kind of change and its reversal, although it is
// not the reader.
func TestComparison_FindsDifferences(t *testing.T) {
	simulateComparisons(t, 2, "db1", func(s *site) {
		reader, node := s.readerAndOther()
		s.kill(reader)
		s.wantBehindAfter(time.Minute, node)

		const original = "alias7@example.com box7@example.com"
		for _, change := range []func(){
			func() { s.server.Put("alias", "alias7@example.com elsewhere@example.net") },
			func() { s.server.Put("alias", "new@example.com box7@example.com") },
			func() { s.server.Delete("alias", "alias7@") },
		} {
			change()
			s.wantBehindAfter(5*time.Second, node, "aliases")
			s.wantBehindAfter(20*time.Second, node, "aliases")
			s.server.Delete("alias", "new@")
			s.server.Put("alias", original)
			s.wantBehindAfter(10*time.Second, node)
		}

		// The comparisons must not keep the next sync from seeing the change.
		s.server.Put("alias", "alias7@example.com elsewhere@example.net")
		s.wantBehindAfter(5*time.Second, node, "aliases")
		s.restart(reader)
		s.within(30*time.Second, "aliases", "alias7@example.com", "elsewhere@example.net")
		s.awaitNoneStale()
		s.wantBehindAfter(5*time.Second, node)
		s.wantBehindAfter(0, reader)
	})
}

// TestComparison_SuspendsUptimeLimit ensures that an equal copy is never behind, unless comparisons fail while Postfix gets answers.
func TestComparison_SuspendsUptimeLimit(t *testing.T) {
	simulateComparisons(t, 2, "db1", func(s *site) {
		node, other := s.readerAndOther()
		s.kill(other)
		s.answerPostfix(node, 3*time.Minute)
		s.wantBehindAfter(0, node)

		s.server.Stop()
		s.answerPostfix(node, 3*time.Minute)
		s.wantBehindAfter(0, node, "aliases")
		s.server.Start()
		s.wantBehindAfter(3*time.Minute, node)
	})
}

// TestComparison_Holds ensures that the deletions which a sync would hold back are no difference.
func TestComparison_Holds(t *testing.T) {
	testkit.Long(t)
	for name, damage := range map[string]func(s *site){
		"limit": func(s *site) { s.server.Delete("mailbox", "box1") },
		"emptied": func(s *site) {
			s.server.Delete("mailbox", "")
			s.server.Delete("alias", "")
		},
		"replica": func(s *site) {
			s.replica.Delete("alias", "alias7@")
			s.server.Stop()
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulateComparisons(t, 2, "db1 db2", func(s *site) {
				limit := &fsm.Set{Table: "boxes", Change: dict.SettingsChange{MaxRemoval: new(10)}}
				opstest.Alter(s.T, s.agent(s.Leader()).service.Node(), limit)
				node, other := s.readerAndOther()
				s.kill(other)
				damage(s)
				s.answerPostfix(node, 3*time.Minute)
				s.wantBehindAfter(0, node)
			})
		})
	}
}

// TestComparison_AfterHeldDeletions ensures that a table which was behind answers again once a sync has made all changes but the deletions.
func TestComparison_AfterHeldDeletions(t *testing.T) {
	simulateDatabase(t, 2, func(s *site) {
		s.hasOriginals = true
		s.define("aliases", "db1", aliasDump)
		s.startAll()
		s.awaitNoneStale()
		opstest.Alter(s.T, s.agent(s.Leader()).service.Node(), &fsm.Set{Table: "aliases", Change: dict.SettingsChange{MaxRemoval: new(10)}})
		node, other := s.readerAndOther()
		s.kill(other)
		s.server.Delete("alias", "alias1")
		s.server.Put("alias", "alias7@example.com elsewhere@example.net")
		s.wantBehindAfter(time.Minute, node, "aliases")
		s.restart(other)
		s.wantBehindAfter(90*time.Second, node)
		s.wantBehindAfter(0, other)
	})
}

// TestSighting_ReturningNode ensures that a node which returns during an outage learns of a difference, and forgets it with the next sync.
func TestSighting_ReturningNode(t *testing.T) {
	simulateComparisons(t, 2, "db1", func(s *site) {
		witness, returning := s.readerAndOther()
		s.kill(returning)
		s.server.Put("alias", "alias7@example.com elsewhere@example.net")
		s.wantBehindAfter(time.Minute, witness, "aliases")
		s.server.Stop()
		s.restart(returning)
		testkit.Within(s.T, 15*time.Second, "the node learns of the difference", func() error { return s.checkBehind(returning, "aliases") })

		// The sighting stays on the board, but a comparison refutes it.
		s.kill(witness)
		s.server.Put("alias", "alias7@example.com box7@example.com")
		s.server.Start()
		s.wantBehindAfter(time.Minute, returning)
	})
}

// TestSighting_CountsOnce ensures that the sighting of a node that is down does not count again in the next outage, once a sync has worked.
func TestSighting_CountsOnce(t *testing.T) {
	simulateDatabase(t, 3, func(s *site) {
		s.hasOriginals = true
		s.define("aliases", "db1", aliasDump)
		s.startAll()
		s.awaitNoneStale()
		witness, others := s.Leader(), s.Followers()
		for _, node := range others {
			s.kill(node)
		}
		s.server.Put("alias", "alias7@example.com elsewhere@example.net")
		s.wantBehindAfter(time.Minute, witness, "aliases")
		s.server.Stop()
		for _, node := range others {
			s.restart(node)
		}
		s.wantBehindAfter(15*time.Second, others[0], "aliases")

		s.kill(witness)
		s.server.Put("alias", "alias7@example.com box7@example.com") // The next sync changes nothing, so the version stays.
		s.server.Start()
		s.wantBehindAfter(time.Minute, others[0])
		s.server.Stop()
		s.wantBehindAfter(15*time.Second, others[0])
	})
}

// loseQuorum kills a bare majority of the voters, and returns the number of nodes that still run.
func (s *site) loseQuorum() int {
	voters := s.Leader().Status().Voters
	majority := voters[:len(voters)/2+1]
	for _, node := range s.Nodes {
		if slices.Contains(majority, node.Name()) {
			s.kill(node)
		}
	}
	return len(s.Nodes) - len(majority)
}

// TestComparison_Load ensures that each of five nodes without a quorum sends at most a fifth of the reader's queries.
func TestComparison_Load(t *testing.T) {
	testkit.Long(t)
	const period = 80 * time.Second
	for _, perHour := range []int{0, 14400} {
		simulateComparisons(t, 5, "db1", func(s *site) {
			s.server.LimitStatements(perHour)
			time.Sleep(5 * time.Second)
			s.server.TakeUsage()
			time.Sleep(period)
			withQuorum := len(s.server.TakeUsage().Queries)

			running := s.loseQuorum()
			time.Sleep(2 * time.Minute) // The first comparisons read more, as the first sync of a reader does.
			s.server.TakeUsage()
			time.Sleep(period)
			usage := s.server.TakeUsage()
			s.Logf("%d queries with a quorum, and %d from %d nodes without", withQuorum, len(usage.Queries), running)
			// The period may end just after a comparison by each node, which has a query for each table.
			allowed := withQuorum*running/len(s.Nodes) + running*len(s.tables)
			if got := len(usage.Queries); got == 0 || got > allowed {
				s.Errorf("there were %d queries without a quorum, want 1 to %d", got, allowed)
			}
		})
	}
}

// TestComparison_RefusedLogin ensures that only two of the nodes without a quorum try a wrong password, and each only once.
func TestComparison_RefusedLogin(t *testing.T) {
	simulateDatabase(t, 6, func(s *site) {
		s.hasOriginals = true
		s.define("aliases", "db1", aliasDump)
		s.startAll()
		s.awaitNoneStale()
		time.Sleep(30 * time.Second)
		if running := s.loseQuorum(); running < 3 {
			s.Fatalf("only %d nodes run", running)
		}
		time.Sleep(15 * time.Second)
		s.server.Stop()
		s.server.SetPassword("changed")
		s.server.Start()
		s.server.TakeUsage()
		time.Sleep(2 * time.Minute)
		if logins := s.server.TakeUsage().Logins; logins != 2 {
			s.Errorf("there were %d logins", logins)
		}
	})
}

// countRefusedNodes returns the number of running nodes that tell the others of a refused login.
func (s *site) countRefusedNodes() int {
	s.Helper()
	refused := 0
	for _, running := range s.agents.Range {
		answer, err := running.(*agent).coordinator.Answer(s.Context(), "", []byte("{}"))
		if err != nil {
			s.Fatal(err)
		}
		if strings.Contains(string(answer), "refused_look_login") {
			refused++
		}
	}
	return refused
}

// TestComparison_RefusalOutlastsSkip ensures that a node keeps reporting its refusal while it skips its turns.
func TestComparison_RefusalOutlastsSkip(t *testing.T) {
	simulateDatabase(t, 6, func(s *site) {
		s.hasOriginals = true
		s.define("aliases", "db1", aliasDump)
		s.startAll()
		s.awaitNoneStale()
		time.Sleep(30 * time.Second)
		running := s.loseQuorum()
		time.Sleep(15 * time.Second)
		s.server.Stop()
		s.server.SetPassword("changed")
		s.server.Start()

		s.dropsQuestions.Store(true) // So each node tries the login.
		time.Sleep(time.Minute)
		s.dropsQuestions.Store(false)
		time.Sleep(2 * time.Minute)
		if refused := s.countRefusedNodes(); running < 3 || refused != running {
			s.Fatalf("%d of %d nodes report their refusal, want all of at least 3", refused, running)
		}
	})
}

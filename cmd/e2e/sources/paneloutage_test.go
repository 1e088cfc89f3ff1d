package sources

// This file tests the changes that a hosting control panel makes shortly before its database goes down. postraft then answers from raft
// tables, which may or may not have received those changes. The judge is a plain Postfix that uses the same database.

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/fsm/standby"
	"postraft/ops/api"
)

// copiedPanelQueries returns the panelQueries in a form that cannot become a source, so that each table gets a fallback copy.
func copiedPanelQueries(kind string) map[string]string {
	queries := panelQueries(kind)
	for name, query := range queries {
		if kind == "ldap" {
			queries[name] = strings.NewReplacer("(o=%s)", "(o=%u)", "(cn=%s)", "(cn=%u@%d)").Replace(query)
		} else {
			queries[name] = query + " LIMIT 1"
		}
	}
	return queries
}

// An outageSite has one migrated relay, in a cluster of two nodes.
type outageSite struct {
	*hostingSite
	relay     *mailRelay
	unchanged []string // addresses that no change affects
}

// withSourcesAndCopies runs a test on a site whose tables have sources, and on one whose tables have fallback copies.
func withSourcesAndCopies(t *testing.T, kind string, test func(s *outageSite)) {
	for name, copies := range map[string]map[string]string{"sources": nil, "copies": copiedPanelQueries(kind)} {
		t.Run(kind+"-"+name, func(t *testing.T) {
			t.Parallel()
			s := &outageSite{hostingSite: startPanelSite(t, kind, rand.New(rand.NewPCG(testSeed(t), 0)))}
			s.writeFiles(t, s.server, copies)
			s.unchanged = []string{s.addPlainMailbox(), s.data.addAlias()}
			s.server.store(s.data.hosting)
			s.relay = s.startRelay(defaultAliasDomains)
			s.startCluster(2, []*mailRelay{s.relay})
			s.relay.Adopt()
			awaitCurrentCopies(t, s.relay.Agent, len(copies))
			test(s)
		})
	}
}

// synchronize stores the data, and returns when the raft tables have it.
func (s *outageSite) synchronize() {
	s.server.store(s.data.hosting)
	syncOnAllReaders(s.t, s.relay.Agent)
}

// setAlias replaces any alias of an address with one for each target, and returns the address.
func (s *outageSite) setAlias(address string, targets ...string) string {
	s.data.forwards = slices.DeleteFunc(s.data.forwards, func(forward hostedForward) bool { return forward.address == address })
	for _, target := range targets {
		s.data.forwards = append(s.data.forwards, hostedForward{address: address, target: target})
	}
	return address
}

// prepareChanges adds some entries to the data. It returns changes, each of which returns an address that receives mail afterwards.
func (s *outageSite) prepareChanges() []func() string {
	alias := s.data.addAlias()
	mailbox := s.addPlainMailbox()
	forwardedMailbox := s.setAlias(s.addPlainMailbox(), s.data.newTarget())
	catchAllDomain := s.data.domains[1]
	return []func() string{
		s.addDomain,
		s.data.addAlias,
		func() string { return s.setAlias(alias, s.data.newTarget()) },
		func() string { return s.setAlias(mailbox, s.data.newTarget()) },
		func() string { return s.setAlias(forwardedMailbox) },
		func() string { return s.addMailboxTo(catchAllDomain, fmt.Sprint("new", s.data.nextSerial())) },
	}
}

// changeAndStopServer makes some changes in a random order, sends a message after each, and repeats those messages in an outage.
// It returns the fates in that outage, by address.
func (s *outageSite) changeAndStopServer(changes []func() string) map[string]kit.Fate {
	judge := s.startRelay()
	accepted, err := judge.Deliver(s.unchanged...)
	kit.Must(s.t, err)
	for _, change := range shuffledCopy(s.data.random, changes) {
		address := change()
		s.server.store(s.data.hosting)
		time.Sleep(sharedAnswerAge)
		wantSameFates(s.t, 1, []string{address}, judge, s.relay)
		fates, err := judge.Deliver(address)
		kit.Must(s.t, err)
		maps.Copy(accepted, fates)
	}

	s.server.stop()
	time.Sleep(sharedAnswerAge)
	inOutage, err := s.relay.Deliver(slices.Sorted(maps.Keys(accepted))...)
	kit.Must(s.t, err)
	for address, before := range accepted {
		after := inOutage[address]
		if before.Outcome != kit.Delivered || after != before && after.Outcome != kit.Deferred {
			s.t.Errorf("the mail for %s was %v, and in the outage it is %v", address, before, after)
		}
	}
	return inOutage
}

// awaitCutOff waits until the relay no longer takes the loss of its leader for an ordinary election. That some table is stale does not show
// this, because the status may still list it for the previous outage of the database.
func (s *outageSite) awaitCutOff() {
	isCutOff := func(table api.StaleTable) bool { return table.Reason == "this node has no contact with a leader" }
	s.relay.Agent.AwaitStatus("the relay is cut off", func(status api.Status) error {
		if !slices.ContainsFunc(status.StaleTables, isCutOff) {
			return fmt.Errorf("the stale tables are %v", status.StaleTables)
		}
		return nil
	})
}

// TestPanel_ChangesBeforeOutage changes domains and aliases and then stops the database, with and without a quorum. The invariants are:
//
//   - While the database is up, each message fares as with plain Postfix.
//   - In the outage, a message that the relay has accepted since the change has the same destination or is deferred.
//   - Mail for unchanged recipients keeps flowing if the syncs were working. Without a quorum, the server has contradicted copies that no
//     sync could correct, so these are behind, and that mail is deferred too.
func TestPanel_ChangesBeforeOutage(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for _, kind := range hostingKinds() {
		withSourcesAndCopies(t, kind, func(s *outageSite) {
			wantUnchanged := func(fates map[string]kit.Fate, want kit.Outcome) {
				for _, address := range s.unchanged {
					if got := fates[address].Outcome; got != want {
						s.t.Errorf("in the outage, the mail for the unchanged %s is %v, want %v", address, got, want)
					}
				}
			}
			changes := s.prepareChanges()
			s.synchronize()
			wantUnchanged(s.changeAndStopServer(changes), kit.Delivered)

			s.server.Start()
			s.relay.Restart()
			s.awaitServerAnswers(s.relay)
			changes = s.prepareChanges()
			s.synchronize()
			s.agents[1].Kill()
			s.awaitCutOff()
			wantUnchanged(s.changeAndStopServer(changes), kit.Deferred)
		})
	}
}

// rebootWithoutAgent leaves the relay as it is after a boot in which the agent has failed to start.
func (r *mailRelay) rebootWithoutAgent() {
	r.Agent.End(syscall.SIGTERM)
	r.Kill()
	kit.Must(r.t, os.RemoveAll(r.Agent.Path("run")))
	kit.Must(r.t, r.TryStart())
}

// awaitDomainNoticed waits until the relay would remember the deletion of an address's domain. An agent finds deletions by comparing its
// tables at intervals, so it misses a domain that comes and goes between two comparisons. It compares before each write of its standby
// copy, which therefore shows what it has noticed.
func (r *mailRelay) awaitDomainNoticed(address string) {
	r.t.Helper()
	_, domain, _ := strings.Cut(address, "@")
	testkit.Eventually(r.t, "the standby copy has the domain", func() error {
		saved, err := standby.Load(r.Agent.Path("data"))
		if err != nil {
			return err
		}
		for name, table := range saved.State.Each() {
			listsDomains := name == "domains" || strings.HasPrefix(name, "fallback.domains.")
			if _, found := table.Permanent().Get([]byte(domain)); listsDomains && found {
				return nil
			}
		}
		return fmt.Errorf("no table of domains has %s", domain)
	})
}

// TestPanel_DeletedDomain ensures that a deleted domain is rejected while the database is up, and deferred once that is stopped. This also
// holds after a restart of the agent, and on standby after a reboot, where the server still answers first.
func TestPanel_DeletedDomain(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	withSourcesAndCopies(t, "mysql", func(s *outageSite) {
		relay := s.relay
		before := s.data.hosting
		deleted := s.addDomain()
		s.synchronize()
		relay.wantOutcome(kit.Delivered, deleted)
		relay.awaitDomainNoticed(deleted)
		s.data.hosting = before
		s.synchronize()
		time.Sleep(sharedAnswerAge)
		relay.wantOutcome(kit.Rejected, deleted)
		relay.Agent.Must("", "status", "--check")

		wantOnlyDeletedDeferred := func() {
			s.t.Helper()
			relay.wantOutcome(kit.Delivered, s.unchanged...)
			relay.wantOutcome(kit.Deferred, deleted)
			relay.wantOutcome(kit.Rejected, "ann@foreign.test")
		}
		s.server.stop()
		time.Sleep(sharedAnswerAge)
		wantOnlyDeletedDeferred()
		traced, _ := relay.Agent.Command("", "route", deleted)
		clitest.Has(s.t, traced, "Deferred", "was deleted")

		restartAgent(relay.Agent, len(s.agents), func() {})
		relay.awaitFrontEnd()
		wantOnlyDeletedDeferred()
		relay.rebootWithoutAgent()
		wantOnlyDeletedDeferred()

		added := s.addDomain()
		s.server.startWithData(s.data.hosting)
		relay.Restart()
		relay.wantOutcome(kit.Delivered, added)
	})
}

// TestPanel_ClearedTransports ensures that a large transport table may lose all its entries, as it does at the end of a server move.
func TestPanel_ClearedTransports(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	s := &outageSite{hostingSite: startPanelSite(t, "mysql", fixedRandom())}
	const routes = "SELECT target FROM forward WHERE address = '%s'"
	s.writeFiles(t, s.server, map[string]string{"routes": routes, "copied": routes + " LIMIT 1"})
	var moved string
	for range 25 {
		moved = s.setAlias(s.addPlainMailbox(), "discard:old-server")
	}
	s.server.store(s.data.hosting)
	s.relay = startHostingRelay(t, "relay_domains =\nvirtual_mailbox_domains = "+s.data.domains[0].name+"\n"+
		"transport_maps = proxy:"+s.table("routes")+", proxy:"+s.table("copied")+"\n")
	s.startCluster(1, []*mailRelay{s.relay})
	s.relay.Adopt()
	awaitCurrentCopies(t, s.relay.Agent, 1)

	s.data.forwards = nil
	s.synchronize()
	s.relay.Agent.Must("", "status", "--check")
	s.server.stop()
	time.Sleep(sharedAnswerAge)
	fates, err := s.relay.Deliver(moved)
	kit.Must(t, err)
	clitest.Has(t, fates[moved].Route, "inside")
}

// TestPanel_RowsInCapitals ensures that such a row receives mail in an outage exactly if it does with plain Postfix.
func TestPanel_RowsInCapitals(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for _, kind := range hostingKinds() {
		withSourcesAndCopies(t, kind, func(s *outageSite) {
			mailbox := s.addPlainMailbox()
			s.setAlias(strings.ToUpper(mailbox), s.data.newTarget())
			s.synchronize()
			want, err := s.startRelay().Deliver(mailbox)
			kit.Must(s.t, err)

			s.server.stop()
			got, err := s.relay.Deliver(mailbox)
			kit.Must(s.t, err)
			if !maps.Equal(got, want) {
				s.t.Errorf("the relay has %v, but plain Postfix had %v", got, want)
			}
		})
	}
}

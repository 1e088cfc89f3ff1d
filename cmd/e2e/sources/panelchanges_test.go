package sources

// This file tests that Postfix gets the answers of a database for as long as that works, whatever its sources have.

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// sharedAnswerAge is how long after a change in the database a relay may still give the previous answer.
const sharedAnswerAge = 250 * time.Millisecond

// These functions change the data in memory, and return the addresses whose mail that affects.

func (s *hostingSite) redirectAlias() []string {
	forward := &s.data.forwards[s.data.random.IntN(len(s.data.forwards))]
	forward.target = s.data.newTarget()
	if strings.HasPrefix(forward.address, "@") {
		return []string{"anybody" + forward.address}
	}
	return []string{forward.address}
}

func (s *hostingSite) suspendMailbox() []string {
	address := s.addPlainMailbox()
	s.settle(address)
	s.data.users[len(s.data.users)-1].isActive = false
	return []string{address}
}

// deleteCustomer adds a domain with some mailboxes, and deletes it again.
func (s *hostingSite) deleteCustomer(mailboxes int) []string {
	before := s.data.hosting
	addresses := []string{s.addDomain()}
	for i := range mailboxes {
		s.addMailboxTo(s.data.domains[len(s.data.domains)-1], fmt.Sprint("user", i))
	}
	s.settle(addresses[0])
	s.data.hosting = before
	return addresses
}

func (s *hostingSite) deleteAllAliases() []string {
	address := s.data.addAlias()
	s.settle(s.addPlainMailbox())
	s.data.forwards = nil
	return []string{address}
}

// settle stores the data, and waits until the raft table of the mailboxes has an address.
func (s *hostingSite) settle(mailbox string) {
	s.server.store(s.data.hosting)
	awaitEntry(s.t, s.agents[0], "boxes", mailbox)
}

// wantSameFates sends mail to some addresses through the judge and the relays, in several sessions at once.
func wantSameFates(t *testing.T, sessions int, addresses []string, judge *mailRelay, relays ...*mailRelay) {
	t.Helper()
	all := append([]*mailRelay{judge}, slices.Repeat(relays, sessions)...)
	fates := make([]map[string]kit.Fate, len(all))
	errs := make([]error, len(all))
	var senders sync.WaitGroup
	for i, relay := range all {
		senders.Go(func() { fates[i], errs[i] = relay.Deliver(addresses...) })
	}
	senders.Wait()
	kit.Must(t, errors.Join(errs...))
	for _, got := range fates {
		if !maps.Equal(got, fates[0]) {
			t.Errorf("a relay has %v, but plain Postfix has %v", got, fates[0])
		}
	}
}

// TestPanel_Changes changes, suspends and deletes entries in a random order, and makes the server slow under parallel sessions. Each
// message must fare as with plain Postfix, and the health check must pass once the syncs have followed.
func TestPanel_Changes(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for _, kind := range hostingKinds() {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(testSeed(t), 0))
			s := startPanelSite(t, kind, random)
			judge := s.startRelay()
			relays := []*mailRelay{s.startRelay(), s.startRelay(defaultAliasDomains)}
			s.startCluster(len(relays), relays)
			for _, relay := range relays {
				relay.Adopt()
				awaitSources(t, relay.Agent)
			}

			changes := []func() []string{
				s.redirectAlias,
				s.suspendMailbox,
				s.deleteAllAliases,
				func() []string { return s.deleteCustomer(2) },
				func() []string { return s.deleteCustomer(50) },
			}
			for range testkit.Size(1, 5) {
				for _, change := range shuffledCopy(random, changes) {
					s.data.forwards = s.data.forwards[:min(len(s.data.forwards), 10)] // A table of 20 would count as emptied.
					s.data.addAlias()
					affected := append(change(), s.unknownAddress(), s.data.addressOf(s.data.users[0]))
					s.server.store(s.data.hosting)
					time.Sleep(sharedAnswerAge)
					wantSameFates(t, 1, affected, judge, relays...)

					s.settle(s.addPlainMailbox())
					for _, relay := range relays {
						relay.Agent.Must("", "status", "--check")
					}
				}

				// A short lock makes the queries slower than the time after which a lookup is suspected of hanging.
				affected := []string{s.addDomain(), s.unknownAddress()}
				s.server.store(s.data.hosting)
				unlock := s.server.lock()
				var sending sync.WaitGroup
				sending.Go(func() {
					time.Sleep(1500 * time.Millisecond)
					unlock()
				})
				wantSameFates(t, 4, affected, judge, relays...)
				sending.Wait()
			}
		})
	}
}

// TestPanel_Exceptions ensures that the raft table answers in place of a working server for a temporary value, for a forced one until the
// next sync, and while the table is emptied. route and check follow the server too.
func TestPanel_Exceptions(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	s := startPanelSite(t, "mysql", fixedRandom())
	known := s.data.addressOf(s.data.users[0])
	member := s.addPlainMailbox()
	team := "team@" + s.data.domains[0].name
	s.data.forwards = append(s.data.forwards, hostedForward{address: team, target: member})
	s.server.store(s.data.hosting)
	relay := s.startUnsyncedRelay()
	wantRoute := func(address, want string) {
		t.Helper()
		time.Sleep(sharedAnswerAge)
		fates, err := relay.Deliver(address)
		kit.Must(t, err)
		clitest.Has(t, fates[address].Route, want)
		clitest.Has(t, relay.Agent.Must("", "route", address), want)
	}

	relay.Agent.Must("", "check")
	s.data.forwards = append(s.data.forwards, hostedForward{address: member, target: team})
	s.data.forwards[0].target = "moved@store.test"
	s.server.store(s.data.hosting)
	wantRoute(known, "moved@store.test")
	problems, _ := relay.Agent.Command("", "check")
	clitest.Has(t, problems, team, "loop")

	relay.Agent.Must("", "put", "aliases", known, "holiday@store.test", "--expires", "1h")
	wantRoute(known, "holiday@store.test")
	alias := s.data.forwards[1].address
	relay.Agent.Must("", "put", "aliases", alias, "forced@store.test", "--force")
	wantRoute(alias, "forced@store.test")
	syncOnce(t, relay.Agent, "aliases")
	s.data.forwards[1].target = "later@store.test"
	s.server.store(s.data.hosting)
	wantRoute(alias, "later@store.test")

	const noEffect = "no effect while its database server answers"
	clitest.Has(t, relay.Agent.Must("", "delete", "aliases", alias, "--force"), noEffect)
	wantRoute(alias, "later@store.test")
	s.data.forwards = s.data.forwards[:len(s.data.forwards)-1]
	s.server.store(s.data.hosting)
	if output := syncOnce(t, relay.Agent, "aliases", "--force"); strings.Contains(output, noEffect) {
		t.Errorf("a sync warns about its own deletion:\n%s", output)
	}

	s.server.store(hosting{})
	if output, code := relay.Agent.Command("", "source", "sync", "boxes"); code == 0 {
		t.Fatalf("the sync of an empty database was not refused:\n%s", output)
	}
	relay.wantOutcome(kit.Delivered, known, alias)
	relay.wantOutcome(kit.Deferred, s.unknownAddress())

	added := s.addPlainMailbox()
	s.server.store(s.data.hosting)
	syncOnce(t, relay.Agent, "boxes")
	relay.wantOutcome(kit.Delivered, added)
}

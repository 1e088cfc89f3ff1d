package site

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/fsm/standby"
)

// A site is the migrated relays, their database, and what the test knows about their recipients.
type site struct {
	t        *testing.T
	programs string
	db       *database
	relays   []*relay
	traffic  traffic

	lastName int                 // the number in the last result of newName
	keys     map[string][]string // what the test has added, by raft table
}

// newSite follows the installation page, while mail flows.
func newSite(t *testing.T, programs string, relays int) *site {
	s := &site{
		t:        t,
		programs: programs,
		db:       startDatabase(t, programs),
		keys:     map[string][]string{},
	}
	for i := range relays {
		s.relays = append(s.relays, s.installRelay(i))
	}
	s.formCluster()
	for _, r := range s.relays {
		s.traffic.start(r)
		r.migrate()
	}
	return s
}

func (s *site) formCluster() {
	s.relays[0].run("postraft init")
	for _, r := range s.relays[1:] {
		r.join(s.relays[0])
	}
}

// neighbour returns another relay than r.
func (s *site) neighbour(r *relay) *relay {
	return s.relays[(r.index+1)%len(s.relays)]
}

// toleratesFailure reports whether the cluster keeps its quorum without one node.
func (s *site) toleratesFailure() bool {
	return len(s.relays) > 2
}

// newName returns a word that the site has not used yet.
func (s *site) newName() string {
	s.lastName++
	return fmt.Sprint("new", s.lastName)
}

// addMailbox creates a mailbox in the database, which is possible whatever has happened to the cluster.
func (s *site) addMailbox() []recipient {
	mailbox := s.db.addMailbox(s.newName())
	s.keys["mailboxes"] = append(s.keys["mailboxes"], mailbox.address)
	return []recipient{mailbox}
}

// putRecipients adds a recipient to each address class with "postraft put".
func (s *site) putRecipients(on *relay, flags ...string) []recipient {
	const target = "ann@mailbox.example"
	put := func(table, key, value string) {
		on.run("postraft put --timeout 1m %s %s %s %s", strings.Join(flags, " "), table, key, value)
		s.keys[table] = append(s.keys[table], key)
	}
	name := s.newName()
	put("virtual", name+"@alias.example", target)
	put("virtual", name+"@relay.example", target)
	put("maildirs", name+"@mailbox.example", name+"/")
	put("aliases", name, target)
	return []recipient{
		{address: name + "@alias.example", destination: target},
		{address: name + "@relay.example", destination: target},
		{address: name + "@mailbox.example", destination: name + "@mailbox.example"},
		{address: name + "@local.example", destination: target, isNewLocalAlias: true},
	}
}

// addWithout adds all kinds of recipients that can be added while one node is missing.
func (s *site) addWithout(missing *relay) []recipient {
	added := s.addMailbox()
	if s.toleratesFailure() {
		added = append(added, s.putRecipients(s.neighbour(missing))...)
	}
	return added
}

// awaitStandbyCopy waits until a relay's standby copy has all entries. The copy lags by a moment, and after a crash the relay defers
// the recipients that it lacks.
func (s *site) awaitStandbyCopy(r *relay) {
	s.t.Helper()
	await(s.t, "the standby copy is complete", func() error {
		saved, err := standby.Load(r.path("/var/lib/postraft"))
		if err != nil {
			return err
		}
		for table, keys := range s.keys {
			newest := keys[len(keys)-1]
			if _, found, _ := saved.State.Lookup(table, []byte(newest)); !found {
				return fmt.Errorf("table %s lacks %s", table, newest)
			}
		}
		return nil
	})
}

// checkDuringFailure checks invariants 1 and 2. The recipients have just been added.
func (s *site) checkDuringFailure(added []recipient) {
	s.t.Helper()
	known := s.traffic.recipients()
	began := time.Now()
	for _, r := range s.relays {
		for _, to := range added {
			r.stopsRejecting(to, began)
		}
	}
	s.t.Logf("    no relay rejects the %d new recipients after %.1f s", len(added), time.Since(began).Seconds())
	s.traffic.add(added...)
	for _, r := range s.relays {
		// No check of the recipient stops these, so only the mail log shows whether they arrive after the repair.
		for _, to := range added {
			r.sendValid(to.through(submission))
			r.sendValid(to.through(sendmail))
		}
		r.delivers(known)
	}
}

// checkHealthy checks invariant 3, and that all accepted messages have arrived.
func (s *site) checkHealthy() {
	s.t.Helper()
	for _, r := range s.relays {
		r.awaitNoWarning()
		r.delivers(s.traffic.recipients())
		for _, domain := range []string{"local.example", "alias.example", "relay.example", "mailbox.example"} {
			r.answersUnknown(domain, 550)
		}
		r.log.awaitDelivery(r.log.pending())
	}
	for table, keys := range s.keys {
		export := s.relays[0].run("postraft table export %s", table)
		words := strings.Fields(export)
		for _, key := range keys {
			if !slices.Contains(words, key) {
				s.t.Fatalf("table %s has lost %s:\n%s", table, key, export)
			}
		}
	}
}

package sources

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict"
	"postraft/dict/base/testkit"
)

// TestDatabase_Disruptions sends mail through two relays while their database is stopped, emptied, restored, locked, moved and given a new
// password, in a random order. A plain Postfix with an account of its own is the judge. These are the invariants:
//
//   - A relay never rejects a message that the judge accepts or defers.
//   - A relay delivers a message only to where the judge does, or did when the database last worked.
//   - Mail to existing recipients is accepted while the database is stopped or locked.
//   - The relays recover without a repair, and never lock Postfix out of its account.
func TestDatabase_Disruptions(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for _, kind := range hostingKinds() {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(testSeed(t), 0))
			s := startJudgedSite(t, kind, random)
			disruptions := map[string]func(){
				"stopped":      s.stopDatabase,
				"emptied":      s.emptyDatabase,
				"locked":       s.lockDatabase,
				"moved":        s.moveDatabase,
				"new password": s.changePassword,
			}
			for range testkit.Size(1, 5) {
				for _, name := range shuffledCopy(random, slices.Sorted(maps.Keys(disruptions))) {
					t.Log(name)
					s.growSite()
					awaitNoneBehind(s.relays)
					disruptions[name]()
					s.wantRecovery()
				}
			}
		})
	}
}

// judgedQueries returns the tables of the site, by name. The aliases can become a source, and most others cannot.
func judgedQueries(kind string) map[string]string {
	if kind == "ldap" {
		return map[string]string{
			"domains":      "query_filter = (&(objectClass=organization)(o=%s)(st=1))\nresult_attribute = o",
			"aliases":      "query_filter = (&(objectClass=device)(cn=%s))\nresult_attribute = l",
			"boxes":        "query_filter = (&(uid=%u)(ou=%d)(st=1))\nresult_attribute = street",
			"twin_aliases": "query_filter = (&(uid=%u)(businessCategory=%d)(st=1))\nresult_attribute = cn",
			"twin_boxes":   "query_filter = (&(uid=%u)(businessCategory=%d)(st=1))\nresult_attribute = street",
		}
	}
	const fromTwins = " FROM person p, twin t WHERE t.name = '%d' AND p.address = CONCAT('%u', '@', t.base) AND p.is_on = 1"
	return map[string]string{
		"domains":      "SELECT 1 FROM zone WHERE name = '%s' AND is_on = 1 UNION SELECT 1 FROM twin WHERE name = '%s'",
		"aliases":      "SELECT target FROM forward WHERE address = '%s'",
		"boxes":        "SELECT 1 FROM person p JOIN zone z ON z.id = p.zone_id WHERE p.login = '%u' AND z.name = '%d' AND p.is_on = 1",
		"twin_aliases": "SELECT p.address" + fromTwins,
		"twin_boxes":   "SELECT 1" + fromTwins,
	}
}

// judgedSettings returns the lines of main.cf for the judgedQueries.
func judgedSettings(f tableFiles) string {
	return "relay_domains = proxy:" + f.table("domains") + "\n" +
		"relay_recipient_maps = proxy:" + f.table("boxes") + " proxy:" + f.table("twin_boxes") + "\n" +
		"virtual_alias_maps = proxy:" + f.table("aliases") + " proxy:" + f.table("twin_aliases") + "\n"
}

// readerConnections is the maximum number of connections that a reader keeps open: one for quick queries, and one for slow ones.
const readerConnections = 2

// A judgedSite has a database, two migrated relays, and the judge.
type judgedSite struct {
	*hostingSite
	judge      *mailRelay
	judgeFiles tableFiles

	// expected has the recipients of the test's messages, with what the judge has done while the database last worked.
	expected map[string]kit.Fate

	// unsynced has the recipients that the reader may not have seen yet. The relays may defer their mail in an outage.
	unsynced []string
}

func startJudgedSite(t *testing.T, kind string, random *rand.Rand) *judgedSite {
	s := &judgedSite{
		hostingSite: startHostingSite(t, kind, plainLayout(), newHostingEditor(random)),
		judgeFiles:  newTableFiles(t, kind, databaseAccount{name: "judge", password: "judge"}),
	}
	queries := judgedQueries(kind)
	s.server.addAccount(s.judgeFiles.account, 100)
	s.judgeFiles.writeFiles(t, s.server, queries)
	// This is the limit that the manual advises. Each relay has one proxymap(8) for Postfix and one for the agent's own lookups, and each of
	// those processes needs a connection for each table.
	const proxymapProcesses = 4
	s.addTables(queries, proxymapProcesses*len(queries)+readerConnections)

	s.judge = startHostingRelay(t, judgedSettings(s.judgeFiles))
	settings := judgedSettings(s.tableFiles)
	s.startCluster(2, []*mailRelay{startHostingRelay(t, settings), startHostingRelay(t, settings)})
	for _, relay := range s.relays {
		relay.Adopt()
	}

	// On a healthy site, the relays also reject what the judge rejects.
	s.chooseRecipients()
	for _, fates := range s.sendThroughRelays() {
		if !maps.Equal(fates, s.expected) {
			t.Fatalf("a healthy relay has\n%+v\nbut the judge has\n%+v", fates, s.expected)
		}
	}
	return s
}

// chooseRecipients selects the recipients of the next messages: some known ones, an unknown one, and those that are given.
func (s *judgedSite) chooseRecipients(more ...string) {
	known := slices.DeleteFunc(s.data.knownAddresses(), func(address string) bool {
		return !dict.IsASCII([]byte(address)) || strings.HasPrefix(address, "@")
	})
	recipients := shuffledCopy(s.data.random, known)[:4]
	recipients[0] = strings.Replace(recipients[0], "@", "+news@", 1)
	recipients = append(recipients, "nobody@"+pickOne(s.data.random, s.data.domainNames()))

	s.expected = map[string]kit.Fate{}
	s.unsynced = nil
	s.addRecipients(append(recipients, more...)...)
}

// addRecipients records what the judge does with further recipients while the database works.
func (s *judgedSite) addRecipients(recipients ...string) {
	fates, err := s.judge.Deliver(recipients...)
	kit.Must(s.t, err)
	for recipient, judged := range fates {
		if judged.Outcome == kit.Deferred {
			s.t.Fatalf("the judge defers mail for %s although the database works", recipient)
		}
		s.expected[recipient] = judged
	}
}

// addTwinMailbox creates a user in a domain that has an alias domain, and returns both addresses.
func (s *judgedSite) addTwinMailbox() []string {
	twin := pickOne(s.data.random, s.data.twins)
	login := fmt.Sprint("new.user", s.data.nextSerial())
	return []string{s.data.addUserTo(s.data.domainOf(twin.baseID), login), login + "@" + twin.name}
}

// growSite adds a domain, a mailbox and an alias, and lets the reader see them.
func (s *judgedSite) growSite() {
	domain := hostedDomain{id: s.data.nextSerial(), name: s.data.newDomainName(), isActive: true}
	s.data.domains = append(s.data.domains, domain)
	added := append(s.addTwinMailbox(), s.data.addAlias(), s.data.addUserTo(domain, "ann.lee"))
	s.server.store(s.data.hosting)
	syncOnAllReaders(s.t, pickOne(s.data.random, s.relays).Agent)
	s.chooseRecipients(added...)
}

// addUnsyncedMailbox adds a mailbox just before a failure.
func (s *judgedSite) addUnsyncedMailbox() {
	s.unsynced = s.addTwinMailbox()
	s.server.store(s.data.hosting)
	s.addRecipients(s.unsynced...)
}

func (s *judgedSite) recipients() []string {
	return slices.Sorted(maps.Keys(s.expected))
}

// sendThroughRelays sends to all recipients through both relays at the same time, and returns the fates for each relay.
func (s *judgedSite) sendThroughRelays() []map[string]kit.Fate {
	fates := make([]map[string]kit.Fate, len(s.relays))
	errs := make([]error, len(s.relays))
	var senders sync.WaitGroup
	for i, relay := range s.relays {
		senders.Go(func() { fates[i], errs[i] = relay.Deliver(s.recipients()...) })
	}
	senders.Wait()
	kit.Must(s.t, errors.Join(errs...))
	return fates
}

// askJudge returns what the judge does with the messages now.
func (s *judgedSite) askJudge() map[string]kit.Fate {
	fates, err := s.judge.Deliver(s.recipients()...)
	kit.Must(s.t, err)
	return fates
}

// judgeRelays ends the test if a relay rejects or misroutes a message that the judge has not rejected. It returns an error if mail to
// existing recipients was deferred.
func (s *judgedSite) judgeRelays(judged map[string]kit.Fate) error {
	s.t.Helper()
	var deferrals []error
	for i, fates := range s.sendThroughRelays() {
		for recipient, got := range fates {
			want := s.expected[recipient]
			switch {
			case judged[recipient].Outcome == kit.Rejected:
			case got.Outcome == kit.Rejected, got.Outcome == kit.Delivered && got != want:
				s.t.Fatalf("relay %d has %+v for %s; the judge has %+v, and had %+v", i+1, got, recipient, judged[recipient], want)
			case got != want && want.Outcome == kit.Delivered && !slices.Contains(s.unsynced, recipient):
				deferrals = append(deferrals, fmt.Errorf("relay %d defers mail for %s", i+1, recipient))
			}
		}
	}
	return errors.Join(deferrals...)
}

func (s *judgedSite) wantKnownMailToFlow(judged map[string]kit.Fate) {
	s.t.Helper()
	testkit.Eventually(s.t, "mail to existing recipients is accepted", func() error { return s.judgeRelays(judged) })
}

// reloadRelays makes all Postfix instances read their files, and try the server again.
func (s *judgedSite) reloadRelays() {
	s.judge.Restart()
	for _, relay := range s.relays {
		relay.Reload()
	}
}

// wantRecovery ensures that the reader resumes by itself, that Postfix's account still works, and that no connection has leaked.
func (s *judgedSite) wantRecovery() {
	s.t.Helper()
	s.reloadRelays()
	s.unsynced = nil
	s.wantKnownMailToFlow(s.askJudge())

	// An alias reaches the relays only through a sync.
	alias := s.data.addAlias()
	s.server.store(s.data.hosting)
	for _, relay := range s.relays {
		awaitEntry(s.t, relay.Agent, "aliases", alias)
	}
	domain := s.data.domains[0].name
	if askPostmap(s.t, s.judge.Config(), s.table("domains"), []string{domain})[domain] == "" {
		s.t.Fatalf("the account of the relays does not find %s", domain)
	}
	testkit.Eventually(s.t, "only the reader stays connected to the database", func() error {
		if open := s.countAgentConnections(); open == 0 || open > readerConnections {
			return fmt.Errorf("the agents have %d connections", open)
		}
		return nil
	})
}

// countAgentConnections returns the number of connections from all agents to the database. The server cannot tell them from those of
// Postfix, which uses the same account.
func (s *judgedSite) countAgentConnections() int {
	s.t.Helper()
	sockets, code := kit.Command(s.t, "", "ss", "--tcp", "--numeric", "--processes", "dst", s.server.hostAndPort())
	if code != 0 {
		s.t.Fatalf("ss: exit code %d\n%s", code, sockets)
	}
	count := 0
	for _, agent := range s.agents {
		count += strings.Count(sockets, fmt.Sprintf(",pid=%d,", agent.Cmd.Process.Pid))
	}
	return count
}

func (s *judgedSite) stopDatabase() {
	s.addUnsyncedMailbox()
	s.server.stop()
	s.wantKnownMailToFlow(s.askJudge())
	s.server.Start()
}

// emptyDatabase lets the database come back without rows. It is then stopped again, and restored.
func (s *judgedSite) emptyDatabase() {
	s.server.stop()
	s.server.startWithData(hosting{})
	s.reloadRelays()
	if out, code := s.relays[0].Agent.Command("", "source", "sync", "aliases"); code == 0 {
		s.t.Fatalf("the sync of an empty database was not refused:\n%s", out)
	}
	// Postfix has seen the database deny these recipients, so from now on the relays may defer them.
	_ = s.judgeRelays(s.askJudge())
	s.server.stop()
	_ = s.judgeRelays(s.askJudge())
	s.server.startWithData(s.data.hosting)
}

// lockDatabase does not ask the judge, which would wait for the end of the lock, and so rejects nothing.
func (s *judgedSite) lockDatabase() {
	s.addUnsyncedMailbox()
	unlock := s.server.lock()
	defer unlock()
	s.wantKnownMailToFlow(nil)
}

// moveDatabase changes Postfix's files before the server has started at its new address.
func (s *judgedSite) moveDatabase() {
	s.server.stop()
	s.server.ChangePort()
	s.judgeFiles.writeFiles(s.t, s.server, judgedQueries(s.kind))
	s.writeFiles(s.t, s.server, judgedQueries(s.kind))
	s.reloadRelays()
	s.wantKnownMailToFlow(s.askJudge())
	s.server.Start()
}

// changePassword changes Postfix's files only after the server has refused the reader. The restart ends the reader's session.
func (s *judgedSite) changePassword() {
	s.account.password = fmt.Sprint("password", s.data.nextSerial())
	s.server.setPassword(s.account)
	s.server.stop()
	s.traceOnRelays()
	s.server.Start()
	s.traceOnRelays() // Until the reader retries, it does not know that the password has changed.
	if out, code := s.relays[0].Agent.Command("", "source", "sync", "aliases"); code == 0 {
		s.t.Fatalf("a sync with the previous password has succeeded:\n%s", out)
	}
	s.writeFiles(s.t, s.server, judgedQueries(s.kind))
}

// traceOnRelays runs "postraft route" on each relay, as an operator would during a failure. A trace needs several tables, so it could lock
// the account if it logged in for each of them. wantRecovery would then fail.
func (s *judgedSite) traceOnRelays() {
	for _, relay := range s.relays {
		relay.Agent.Command("", "route", "nobody@"+s.data.domains[0].name) // The result does not matter.
	}
}

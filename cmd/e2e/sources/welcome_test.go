package sources

// This file tests the sites whose SQL and LDAP tables have become sources. A source is seconds old, so Postfix gets the answers of the server.

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
)

// panelQueries returns the tables of a panel, by name. Each can become a source.
func panelQueries(kind string) map[string]string {
	if kind == "ldap" {
		return map[string]string{
			"domains": "query_filter = (&(objectClass=organization)(o=%s))\nresult_attribute = st",
			"aliases": "query_filter = (&(objectClass=device)(cn=%s))\nresult_attribute = l",
			"boxes":   "query_filter = (&(objectClass=inetOrgPerson)(cn=%s)(st=1))\nresult_attribute = street",
		}
	}
	return map[string]string{
		"domains": "SELECT is_on FROM zone WHERE name = '%s'",
		"aliases": "SELECT target FROM forward WHERE address = '%s'",
		"boxes":   "SELECT target FROM person WHERE address = '%s' AND is_on = 1",
	}
}

// startPanelSite starts a database with the tables of a panel and two domains, of which the second has a catch-all.
func startPanelSite(t *testing.T, kind string, random *rand.Rand) *hostingSite {
	s := startHostingSite(t, kind, plainLayout(), &hostingEditor{random: random})
	s.addTables(panelQueries(kind), 100)
	s.addDomain()
	s.addCatchAllDomain()
	s.server.store(s.data.hosting)
	return s
}

// startRelay starts a plain Postfix for the panelQueries. The table of domains has no "proxy:", as on many sites.
func (s *hostingSite) startRelay(moreSettings ...string) *mailRelay {
	return startHostingRelay(s.t, "relay_domains =\nvirtual_mailbox_domains = "+s.table("domains")+"\n"+
		"virtual_mailbox_maps = proxy:"+s.table("boxes")+"\nvirtual_alias_maps = proxy:"+s.table("aliases")+"\n"+
		"virtual_transport = discard:inside\nsmtputf8_enable = yes\n"+strings.Join(moreSettings, ""))
}

// defaultAliasDomains restores Postfix's default, with which it also looks up each domain in the tables of aliases.
const defaultAliasDomains = "virtual_alias_domains = $virtual_alias_maps\n"

// These functions change the data in memory, and return an address that should get mail once it is stored.

func (s *hostingSite) addDomain() string {
	s.data.domains = append(s.data.domains, hostedDomain{id: s.data.nextSerial(), name: s.data.newDomainName(), isActive: true})
	return s.addMailboxTo(s.data.domains[len(s.data.domains)-1], "first")
}

func (s *hostingSite) addCatchAllDomain() string {
	_, domain, _ := strings.Cut(s.addDomain(), "@")
	s.data.forwards = append(s.data.forwards, hostedForward{address: "@" + domain, target: s.data.newTarget()})
	return "anybody@" + domain
}

func (s *hostingSite) addMailbox() string {
	return s.addMailboxTo(*s.data.someDomain(), fmt.Sprint("rene", s.data.nextSerial()))
}

// addMailboxTo also adds the alias with which a panel keeps a catch-all from getting the mail of a mailbox.
func (s *hostingSite) addMailboxTo(domain hostedDomain, login string) string {
	address := s.data.addUserTo(domain, login)
	s.data.forwards = append(s.data.forwards, hostedForward{address: address, target: address})
	return address
}

// addAccentedMailbox returns a spelling that only the collation of MariaDB accepts.
func (s *hostingSite) addAccentedMailbox() string {
	return strings.Replace(s.addMailbox(), "rene", "rené", 1)
}

// addPlainMailbox adds a mailbox without an alias to the first domain.
func (s *hostingSite) addPlainMailbox() string {
	return s.data.addUserTo(s.data.domains[0], fmt.Sprint("box", s.data.nextSerial()))
}

func (s *hostingSite) unknownAddress() string {
	return fmt.Sprintf("nobody%d@%s", s.data.nextSerial(), s.data.domains[0].name)
}

// welcome creates one entry of each kind, and sends mail for it without any pause. Each relay must do what the judge does.
func (s *hostingSite) welcome(judge *mailRelay, relays ...*mailRelay) {
	s.t.Helper()
	kinds := []func() string{s.addDomain, s.addCatchAllDomain, s.addMailbox, s.addAccentedMailbox, s.addPlainMailbox, s.data.addAlias}
	for _, create := range shuffledCopy(s.data.random, kinds) {
		address := create()
		s.server.store(s.data.hosting)
		var fates []kit.Fate
		for _, relay := range append(shuffledCopy(s.data.random, relays), judge) {
			sent, err := relay.Deliver(address)
			kit.Must(s.t, err)
			fates = append(fates, sent[address])
		}
		want := fates[len(relays)]
		if want.Outcome != kit.Delivered && !strings.Contains(address, "é") {
			s.t.Fatalf("plain Postfix has not delivered the mail for %s: %v", address, want)
		}
		for _, got := range fates {
			if got != want && (want.Outcome == kit.Delivered || got.Outcome == kit.Delivered) {
				s.t.Errorf("the mail for %s is %v, but plain Postfix has it %v", address, got, want)
			}
		}
	}
}

// awaitSources waits until an agent has a raft table for each table of the panel, and has caught up.
func awaitSources(t *testing.T, agent *kit.Agent) {
	t.Helper()
	agent.AwaitStatus("all tables are sources", func(status api.Status) error {
		if len(status.Tables) != len(panelQueries("")) || len(status.Fallbacks) > 0 {
			return fmt.Errorf("the tables are %+v, and the copies %+v", status.Tables, status.Fallbacks)
		}
		return nil
	})
	kit.AwaitCaughtUp(t, agent)
}

// TestWelcome_Failures sends mail for new domains, mailboxes and aliases through two relays, while the quorum, the reader and the database
// fail and return in a random order. A plain Postfix is the judge. These are the invariants:
//
//   - While the database is up, a relay delivers what the judge delivers, to the same place, and rejects an unknown recipient.
//   - While it is down or hangs, mail to existing recipients is accepted, and an unknown recipient is deferred from the first message on.
func TestWelcome_Failures(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for _, kind := range hostingKinds() {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(testSeed(t), 0))
			s := startPanelSite(t, kind, random)
			judge := s.startRelay()
			relays := []*mailRelay{s.startRelay(), s.startRelay()}
			const voters = 5
			agents := startAgentsFor(t, voters, relays)
			for _, relay := range relays {
				relay.Adopt()
				awaitSources(t, relay.Agent)
			}
			known := s.data.addressOf(s.data.users[0])

			withoutAgents := func(stopped ...*kit.Agent) {
				for _, agent := range stopped {
					agent.Kill()
				}
				if len(stopped) > 1 {
					awaitNoLeader(agents[0])
				}
				s.welcome(judge, relays...)
				for _, relay := range relays {
					s.awaitRejection(relay)
				}
				for _, agent := range stopped {
					agent.Start()
				}
				for _, agent := range stopped {
					agent.AwaitReady(voters)
				}
			}
			withoutDatabase := func(fail func() (repair func())) {
				awaitNoneBehind(relays)
				repair := fail()
				for _, relay := range relays {
					relay.wantOutcome(kit.Deferred, s.unknownAddress())
					relay.wantOutcome(kit.Delivered, known)
				}
				repair()
				// Postfix avoids a failed host for a minute, and the relays take a second to try again.
				for _, relay := range append(relays, judge) {
					relay.Restart()
					s.awaitServerAnswers(relay)
				}
			}
			failures := []func(){
				func() { withoutAgents(agents[2:]...) },
				func() { withoutAgents(readerAmong(t, agents)) },
				func() { withoutDatabase(s.server.lock) },
				func() {
					withoutDatabase(func() func() {
						s.server.stop()
						return s.server.Start
					})
				},
			}
			for range testkit.Size(1, 5) {
				for _, failure := range shuffledCopy(random, failures) {
					s.welcome(judge, relays...)
					failure()
				}
			}
			s.welcome(judge, relays...)
		})
	}
}

func awaitNoLeader(agent *kit.Agent) {
	agent.AwaitStatus("the node has no leader", func(status api.Status) error {
		if status.Leader != "" {
			return fmt.Errorf("the leader is %s", status.Leader)
		}
		return nil
	})
}

func awaitStaleTables(agent *kit.Agent) {
	agent.AwaitStatus("the tables are stale", func(status api.Status) error {
		if len(status.StaleTables) == 0 {
			return fmt.Errorf("none is, and the leader is %q", status.Leader)
		}
		return nil
	})
}

// readerAmong returns the agent that reads the database.
func readerAmong(t *testing.T, agents []*kit.Agent) *kit.Agent {
	var reader *kit.Agent
	testkit.Eventually(t, "the database has a reader", func() error {
		states, err := agents[0].Admin(testkit.Patience).SourceStates(t.Context())
		for _, agent := range agents {
			if len(states) > 0 && agent.Name == states[0].Reader {
				reader = agent
				return nil
			}
		}
		return fmt.Errorf("the sources are %v: %v", states, err)
	})
	return reader
}

// awaitServerAnswers waits until a relay asks the server of each table again.
func (s *hostingSite) awaitServerAnswers(relay *mailRelay) {
	testkit.Eventually(s.t, "a new domain works at once", func() error {
		_, domain, _ := strings.Cut(s.addDomain(), "@")
		mailbox := s.data.addUserTo(s.data.domains[len(s.data.domains)-1], "plain")
		s.data.forwards = append(s.data.forwards, hostedForward{address: "info@" + domain, target: s.data.newTarget()})
		s.server.store(s.data.hosting)
		fates, err := relay.Deliver(mailbox, "info@"+domain)
		if err == nil && (fates[mailbox].Outcome != kit.Delivered || fates["info@"+domain].Outcome != kit.Delivered) {
			return fmt.Errorf("the fates are %v", fates)
		}
		return err
	})
}

// awaitRejection waits until a relay rejects an unknown recipient. It defers those for 15 seconds after an outage of the database.
func (s *hostingSite) awaitRejection(relay *mailRelay) {
	testkit.Eventually(s.t, "an unknown recipient is rejected", func() error {
		address := s.unknownAddress()
		fates, err := relay.Deliver(address)
		if err == nil && fates[address].Outcome != kit.Rejected {
			return fmt.Errorf("its mail is %s", fates[address].Outcome)
		}
		return err
	})
}

// startUnsyncedRelay starts and migrates a relay whose sources are read only once.
func (s *hostingSite) startUnsyncedRelay() *mailRelay {
	relay := s.startRelay()
	startAgentsFor(s.t, 1, []*mailRelay{relay}, "--source-interval", "1h")
	relay.Adopt()
	awaitSources(s.t, relay.Agent)
	return relay
}

// configure replaces the agent's own settings.
func (r *mailRelay) configure(settings string) {
	kit.WriteSettled(r.t, r.Agent.Path("postraft.cf"), settings)
	kit.Must(r.t, r.Agent.Admin(testkit.Patience).Reload(r.t.Context()))
}

// TestWelcome_Relay ensures that a new mailbox works at once, that route says why, and that the setting and proxy_read_maps turn that off.
func TestWelcome_Relay(t *testing.T) {
	t.Parallel()
	s := startPanelSite(t, "mysql", fixedRandom())
	relay := s.startUnsyncedRelay()
	address := s.addPlainMailbox()
	s.server.store(s.data.hosting)

	relay.wantOutcome(kit.Delivered, address)
	relay.wantOutcome(kit.Rejected, s.unknownAddress())
	clitest.Has(t, relay.Agent.Must("", "route", address), "came from the server")
	if output, code := relay.Agent.Command("", "get", "boxes", address); code == 0 {
		t.Errorf("get has asked the server: %s", output)
	}

	for settings, want := range map[string]kit.Outcome{"*": kit.Rejected, "boxes": kit.Rejected, "aliases, domains": kit.Delivered} {
		relay.configure("no_confirmation = " + settings + "\n")
		relay.wantOutcome(want, address)
	}
	relay.configure("no_confirmation = boxes, boxen\n")
	clitest.Has(t, relay.Agent.Must("", "status"), "no_confirmation has no effect for boxen, because")
	relay.configure("")

	// A stored configuration may not approve the originals.
	relay.MustRun("postconf", "-X", "proxy_read_maps")
	relay.Reload()
	hasNote := func(status api.Status) bool {
		return slices.ContainsFunc(status.Notes, func(note string) bool { return strings.Contains(note, "--repair") })
	}
	relay.Agent.AwaitStatus("a note recommends a repair", func(status api.Status) error {
		needsRepair := slices.ContainsFunc(status.Dependencies, func(d api.Dependency) bool { return d.NeedsRepair })
		if !hasNote(status) || !needsRepair {
			return fmt.Errorf("the notes are %q", status.Notes)
		}
		return nil
	})
	relay.Agent.Must("", "status", "--check")
	relay.Adopt("--repair")
	relay.wantOutcome(kit.Delivered, address)

	s.server.stop()
	traced, _ := relay.Agent.Command("", "route", s.unknownAddress())
	clitest.Has(t, traced, "451", "does not answer")
	relay.wantOutcome(kit.Deferred, s.unknownAddress())
	awaitStaleTables(relay.Agent) // No sync has failed, so only the lookup can have shown that.
}

// TestWelcome_FromTemplate ensures that a relay whose main.cf comes from a migrated one also accepts a new mailbox at once.
func TestWelcome_FromTemplate(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	s := startPanelSite(t, "mysql", fixedRandom())
	first, second := s.startRelay(), s.startRelay()
	startAgentsFor(t, 2, []*mailRelay{first, second}, "--source-interval", "1h")
	first.Adopt()
	awaitSources(t, second.Agent)

	for _, name := range []string{"virtual_alias_maps", "virtual_mailbox_domains", "virtual_mailbox_maps", "proxy_read_maps"} {
		setting, _ := first.Command("postconf", name)
		second.MustRun("postconf", "-e", strings.TrimSpace(setting))
	}
	for name := range panelQueries(s.kind) {
		kit.Must(t, os.Remove(s.file(name)+".postraft")) // The relays share the directory, but a template has only Postfix's files.
	}
	second.Adopt()
	awaitSources(t, second.Agent)

	address := s.addPlainMailbox()
	s.server.store(s.data.hosting)
	second.wantOutcome(kit.Delivered, address)
}

// TestWelcome_RepairAfterOutage ensures that a repair does not mistake a deferred unknown recipient for a fault. For some time after an
// outage, those are also deferred in the tables that came from files.
func TestWelcome_RepairAfterOutage(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	s := startPanelSite(t, "mysql", fixedRandom())
	address := s.addPlainMailbox()
	s.server.store(s.data.hosting)
	kit.WriteSettled(t, s.file("lists"), "list"+address+" "+address+"\n")
	relay := s.startRelay()
	relay.MustRun("postconf", "virtual_alias_maps = texthash:"+s.file("lists")+" proxy:"+s.table("aliases"))
	s.startCluster(1, []*mailRelay{relay})
	relay.Adopt()

	s.server.stop()
	relay.wantOutcome(kit.Delivered, address)
	s.server.Start()
	relay.MustRun("postconf", "-X", "proxy_read_maps")
	relay.Restart()
	relay.Adopt("--repair")
	relay.wantOutcome(kit.Delivered, "list"+address)
}

// TestWelcome_Mirror ensures that virtual(8), which reads a mirror, defers the mail for a new mailbox, and bounces that for an unknown one.
func TestWelcome_Mirror(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	s := startPanelSite(t, "mysql", fixedRandom())
	relay := s.startUnsyncedRelay()
	relay.MustRun("postconf", "-M", "virtual/unix=virtual unix - n n - - virtual")
	relay.MustRun("postconf", "-e", "virtual_transport=virtual", "virtual_mailbox_base="+relay.Path("mail"), "virtual_uid_maps=static:65534",
		"virtual_gid_maps=static:65534")
	relay.Adopt("--repair")

	address := s.addPlainMailbox()
	s.data.forwards = append(s.data.forwards, hostedForward{address: "gone@" + s.data.domains[0].name, target: s.unknownAddress()})
	s.server.store(s.data.hosting)
	relay.wantOutcome(kit.Deferred, address)
	relay.wantOutcome(kit.Rejected, "gone@"+s.data.domains[0].name)
}

// tableNames returns the names of the raft tables and of the sources that the cluster knows.
func tableNames(t *testing.T, agent *kit.Agent) (tables, sources []string) {
	status, err := agent.Status()
	kit.Must(t, err)
	for _, table := range status.Tables {
		tables = append(tables, table.Name)
	}
	states, err := agent.Admin(testkit.Patience).SourceStates(t.Context())
	kit.Must(t, err)
	for _, state := range states {
		sources = append(sources, state.Table)
	}
	return tables, sources
}

// TestAdopt_SamePlan ensures that a further relay follows the plan of the first whatever the rows are by then, that a table which cannot
// become a source leaves no raft table, and that it can get its copy after --except.
func TestAdopt_SamePlan(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	s := startPanelSite(t, "pgsql", fixedRandom())
	relays := []*mailRelay{s.startRelay(), s.startRelay()}
	agents := startAgentsFor(t, 2, relays)

	// Postfix defers a key that has more rows than expansion_limit, whereas a raft table would return them all.
	s.writeFiles(t, s.server, map[string]string{"domains": panelQueries("pgsql")["domains"] + "\nexpansion_limit = 1"})
	s.data.domains = append(s.data.domains, hostedDomain{id: s.data.nextSerial(), name: s.data.domains[0].name, isActive: true})
	s.server.store(s.data.hosting)
	relays[0].Adopt("--except", s.table("domains"))
	relays[0].Adopt("--only", s.table("domains"))

	s.data.domains = s.data.domains[:len(s.data.domains)-1]
	s.data.forwards = append(s.data.forwards, hostedForward{address: "INFO@" + s.data.domains[0].name, target: s.data.newTarget()})
	s.server.store(s.data.hosting)
	for _, name := range []string{"aliases", "boxes"} {
		kit.Must(t, os.Rename(s.file(name)+".postraft", s.file(name)+".saved")) // The second relay has only Postfix's files.
	}
	relays[1].Adopt("--keep")

	for _, relay := range relays {
		settings, _ := relay.Command("postconf", "-h", "virtual_alias_maps", "virtual_mailbox_domains", "virtual_mailbox_maps")
		if want := "proxy:raft:aliases\nproxy:" + s.table("domains") + "\nproxy:raft:boxes"; strings.TrimSpace(settings) != want {
			t.Errorf("the tables are\n%s\nwant\n%s", settings, want)
		}
	}
	if tables, _ := tableNames(t, agents[0]); len(tables) != 3 || slices.Contains(tables, "domains") {
		t.Errorf("the raft tables are %q", tables)
	}
}

// TestAdopt_RollbackLeavesNothing ensures that a migration that fails after its import leaves no table, source or password behind.
func TestAdopt_RollbackLeavesNothing(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	s := startPanelSite(t, "mysql", fixedRandom())
	const needsCopy = " UNION SELECT 1 FROM twin WHERE name = '%s'\n"
	kit.WriteSettled(t, s.file("domains"), strings.TrimSpace(string(clitest.ReadFile(t, s.file("domains"))))+needsCopy)
	relay := s.startRelay()
	agent := startAgentsFor(t, 1, []*mailRelay{relay})[0]

	// The front end cannot start, so the verification of Postfix fails, when the agent already has its sources.
	frontEnd := relay.Path("sbin/postraft_proxymap")
	kit.Must(t, os.Remove(frontEnd))
	kit.Must(t, os.Symlink("/bin/false", frontEnd))
	output, code := relay.TryAdopt()
	if code == 0 {
		t.Fatalf("the migration has succeeded:\n%s", output)
	}
	clitest.Has(t, output, "restore the previous configuration")

	if tables, sources := tableNames(t, agent); len(tables)+len(sources) > 0 {
		t.Errorf("the tables %q and the sources %q remain", tables, sources)
	}
	if duplicates, _ := filepath.Glob(filepath.Join(s.dir, "*.postraft*")); len(duplicates) > 0 {
		t.Errorf("the files %q remain", duplicates)
	}
}

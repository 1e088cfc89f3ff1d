package sources

// These tests cover the states of a database that the random ones do not reach.

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// startSiteDatabase starts a server with some data and the siteAccount.
func startSiteDatabase(t *testing.T, kind string, data hosting) hostingServer {
	s := startHostingSite(t, kind, plainLayout(), &hostingEditor{hosting: data})
	s.addTables(nil, 50)
	return s.server
}

// startCopiedSite starts a site with one relay, whose domains and mailboxes cannot become sources. It does not migrate the relay. The
// reader syncs only when the test says so.
func startCopiedSite(t *testing.T, kind string, data *hostingEditor) (*hostingSite, *mailRelay) {
	s := startHostingSite(t, kind, plainLayout(), data)
	s.addTables(map[string]string{
		"domains": "SELECT 1 FROM zone WHERE name = '%s' LIMIT 1",
		"boxes":   "SELECT 1 FROM person p JOIN zone z ON z.id = p.zone_id WHERE p.address = '%s' AND z.is_on = 1 LIMIT 1",
	}, 50)
	r := startHostingRelay(t, "relay_domains = proxy:"+s.table("domains")+"\nrelay_recipient_maps = proxy:"+s.table("boxes")+"\n")
	s.startCluster(1, []*mailRelay{r}, "--source-interval", "1h")
	return s, r
}

// TestFallback_ChangesInRestart ensures that a restart costs few statements, and that the next sync finds what has changed meanwhile,
// also behind a join. The site is too large for a sync to renew all answers.
func TestFallback_ChangesInRestart(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	data := newFixedHosting()
	size := testkit.Size(1000, 5000)
	for range size {
		data.addDomain()
	}
	enabled, disabled := &data.domains[size/2], &data.domains[size/2+1]
	enabled.isActive = false
	gained := []string{data.addUserTo(*enabled, "guest")}
	lost := data.addUserTo(*disabled, "guest")
	s, r := startCopiedSite(t, "mysql", data)
	server := s.server.(hostingMariaDB)
	server.Exec("CREATE INDEX by_name ON zone (name)", "CREATE INDEX by_address ON person (address)")
	r.Adopt()
	copies := awaitCurrentCopies(t, r.Agent, 2).Fallbacks

	before := server.countStatements()
	restartAgent(r.Agent, 1, func() {
		enabled.isActive, disabled.isActive = true, false
		for range 5 {
			data.addDomain()
			gained = append(gained, data.addressOf(data.users[len(data.users)-1]))
		}
		// The statements of the test are not counted.
		beforeStore := server.countStatements()
		server.store(data.hosting)
		before += server.countStatements() - beforeStore
	})
	r.awaitFrontEnd()
	awaitCurrentCopies(t, r.Agent, 2)
	syncCompletely(t, r.Agent, copies[0].Copy)
	if statements := server.countStatements() - before; statements > size/2 {
		t.Errorf("the server has got %d statements since the restart, for %d domains", statements, size)
	}

	server.stop()
	r.wantOutcome(kit.Delivered, gained...)
	r.wantOutcome(kit.Deferred, lost)
}

// countStatements returns how many statements the server has received.
func (s hostingMariaDB) countStatements() int {
	var name string
	var count int
	kit.Must(s.T, s.admin.QueryRow("SHOW GLOBAL STATUS LIKE 'Questions'").Scan(&name, &count))
	return count
}

// TestFallback_LaggingReplica ensures that a copy does not lose a new domain when the reader switches to a replica that lacks it.
func TestFallback_LaggingReplica(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	s, r := startCopiedSite(t, "pgsql", newFixedHosting())
	replica := startSiteDatabase(t, "pgsql", s.data.hosting)
	for _, name := range []string{"domains", "boxes"} {
		text := string(clitest.ReadFile(t, s.file(name)))
		primary := s.server.hostAndPort()
		kit.WriteSettled(t, s.file(name), strings.Replace(text, primary, primary+" "+replica.hostAndPort(), 1))
	}
	r.Adopt()
	table := awaitCurrentCopies(t, r.Agent, 2).Fallbacks[0].Copy

	s.data.addDomain()
	address := s.data.addressOf(s.data.users[len(s.data.users)-1])
	s.server.store(s.data.hosting)
	syncCompletely(t, r.Agent, table)
	s.server.stop()
	out, _ := r.Agent.Command("", "source", "sync", table) // The sync may be refused, or keep the missing rows.
	t.Log(out)
	replica.stop()
	r.wantOutcome(kit.Delivered, address)
}

// TestFallback_Capitals ensures that a lookup with capitals outside ASCII, which Postfix does not fold without SMTPUTF8, leaves the
// value in the copy as it was.
func TestFallback_Capitals(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	forwards := []hostedForward{{address: "jörg@example.com", target: "box@store.test"}}
	s := startHostingSite(t, "mysql", plainLayout(), &hostingEditor{hosting: hosting{forwards: forwards}})
	s.addTables(map[string]string{"aliases": "SELECT target FROM forward WHERE address = '%s' LIMIT 1"}, 50)
	relay := startHostingRelay(t, "smtputf8_enable = no\nrelay_domains = example.com\nvirtual_alias_maps = proxy:"+s.table("aliases")+"\n")
	s.startCluster(1, []*mailRelay{relay}, "--source-interval", "1h")
	relay.Adopt()
	table := awaitCurrentCopies(t, relay.Agent, 1).Fallbacks[0].Copy

	want := kit.Fate{Outcome: kit.Delivered, Route: "box@store.test outside"}
	wantRoute := func(recipient string) {
		fates, err := relay.Deliver(recipient)
		kit.Must(t, err)
		if got := fates[recipient]; got != want {
			t.Fatalf("%s has %+v, want %+v", recipient, got, want)
		}
	}
	wantRoute("JÖRG@example.com")
	testkit.Eventually(t, "the copy learns the spelling", func() error {
		relay.Agent.Must("", "source", "sync", table)
		if out := relay.Agent.Must("", "table", "export", table); !strings.Contains(out, "jÖrg@example.com") {
			return fmt.Errorf("it has\n%s", out)
		}
		return nil
	})
	s.server.stop()
	wantRoute("jörg@example.com")
	wantRoute("JÖRG@example.com")
}

// TestFallback_TooLarge ensures that a copy which exceeds max_memory is refused, that adopt says so, and that the source beside it
// continues.
func TestFallback_TooLarge(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	t.Run("probes", func(t *testing.T) { testTooLarge(t, 350_000) })
	t.Run("index", func(t *testing.T) { testTooLarge(t, 1_100_000) })
}

// testTooLarge adopts a table with so many rows. Their number decides which step of the fill runs out of memory.
func testTooLarge(t *testing.T, rows int) {
	const limitMB = 64
	data := newFixedHosting()
	s := startHostingSite(t, "mysql", plainLayout(), data)
	server := s.server.(hostingMariaDB)
	server.Exec("CREATE TABLE crowd (address VARCHAR(99) PRIMARY KEY) ENGINE MyISAM " +
		"SELECT CONCAT('user', seq + 1000000, '@example.net') AS address FROM " + mariaDBSequence(rows))
	s.addTables(map[string]string{
		"aliases": "SELECT target FROM forward WHERE address = '%s'",
		"crowd":   "SELECT 1 FROM crowd WHERE address = '%s' LIMIT 1",
	}, 50)
	relay := startHostingRelay(t, "virtual_alias_maps = proxy:"+s.table("aliases")+"\nrelay_recipient_maps = proxy:"+s.table("crowd")+"\n")
	s.startCluster(1, []*mailRelay{relay}, "--max-memory", fmt.Sprint(limitMB, "M"))

	if out := relay.Adopt(); !strings.Contains(out, "memory") || !strings.Contains(out, "crowd.cf: it gets no fallback copy") {
		t.Errorf("adopt does not say that the copy is too large:\n%s", out)
	}
	address := data.addAlias()
	server.store(data.hosting)
	awaitEntry(t, relay.Agent, "aliases", address)

	// The mapped program does not count, because the kernel can evict it.
	if peak := memoryMB(t, relay.Agent, "VmHWM:") - memoryMB(t, relay.Agent, "RssFile:"); peak > limitMB {
		t.Errorf("the agent has used %d MB of %d", peak, limitMB)
	}
}

// memoryMB returns a field of /proc/PID/status.
func memoryMB(t *testing.T, agent *kit.Agent, field string) int {
	status := clitest.ReadFile(t, fmt.Sprintf("/proc/%d/status", agent.Cmd.Process.Pid))
	_, rest, _ := strings.Cut(string(status), field)
	number, _, _ := strings.Cut(rest, "kB")
	kilobytes, err := strconv.Atoi(strings.TrimSpace(number))
	kit.Must(t, err)
	return kilobytes >> 10
}

// TestFallback_Upgrade ensures that the copies of release 1.4.0 answer until their successors can. That release has written the data
// directory in testdata, with the tables and the arguments of this test.
func TestFallback_Upgrade(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	data := &hostingEditor{random: fixedRandom()}
	data.domains = []hostedDomain{{id: data.nextSerial(), name: "example.com", isActive: true}}
	known := []string{data.addUserTo(data.domains[0], "ann"), data.addUserTo(data.domains[0], "bob.ross")}
	s, r := startCopiedSite(t, "mysql", data)
	r.Adopt("--repair") // This only connects Postfix to the agent.

	r.Agent.End(syscall.SIGTERM)
	r.Agent.Args = append(r.Agent.Args,
		"--source", "domains=fallback:mysql:"+s.file("domains"), "--source", "boxes=fallback:mysql:"+s.file("boxes"))
	s.server.stop()
	kit.Must(t, os.RemoveAll(r.Agent.Path("data")))
	kit.Must(t, os.CopyFS(r.Agent.Path("data"), os.DirFS("testdata/1.4.0")))
	r.Agent.Start()
	r.Agent.AwaitReady(1)
	r.awaitFrontEnd()
	r.wantOutcome(kit.Delivered, known...)
	r.wantOutcome(kit.Deferred, "nobody@example.com")

	s.server.Start()
	known = append(known, data.addUserTo(data.domains[0], "cy"))
	s.server.store(data.hosting)
	syncCompletely(t, r.Agent, "boxes")
	awaitCurrentCopies(t, r.Agent, 2)
	s.server.stop()
	r.wantOutcome(kit.Delivered, known...)
	r.wantOutcome(kit.Deferred, "nobody@example.com")
}

package sources

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// lastReleaseVariable names the directory in which "make rolling-upgrade" has built the programs of the last release.
const lastReleaseVariable = "TEST_LAST_RELEASE"

// The test uses the shared caches as postscreen(8) and verify(8) do.
const (
	postscreenCache = "postscreen_cache"
	verifyCache     = "verify_cache"
	cacheFlags      = "65920" // DUP_REPLACE, SYNC_UPDATE and OPEN_LOCK
)

// A cacheEntry is a result of one of those daemons.
type cacheEntry struct {
	table string
	key   string
	value string
}

func rejectionOf(address string) cacheEntry {
	return cacheEntry{table: verifyCache, key: address, value: "2:0:4000000000:550 no such mailbox"}
}

// A rollingSite is a cluster with two relays, two sources, a fallback copy, a watched file and two shared caches, whose agents are
// upgraded one at a time.
type rollingSite struct {
	*hostingSite
	known   []string     // the addresses that all nodes have
	written []string     // the keys that the cluster has accepted for the table "notes"
	cached  []cacheEntry // what the relays have accepted for the shared caches

	listEntries string // the text of the file that the first relay watches
}

// startRollingSite migrates a site with the programs in a directory.
func startRollingSite(t *testing.T, programs string) *rollingSite {
	s := &rollingSite{hostingSite: startPanelSite(t, "mysql", fixedRandom())}
	// No query for all entries can be derived from this UNION, so the table of domains gets a fallback copy instead of a source.
	const needsCopy = " UNION SELECT 1 FROM twin WHERE name = '%s'\n"
	kit.WriteSettled(t, s.file("domains"), strings.TrimSpace(string(clitest.ReadFile(t, s.file("domains"))))+needsCopy)
	s.known = []string{s.addMailbox(), s.addDomain()}
	s.server.store(s.data.hosting)

	s.relays = []*mailRelay{s.startRelay(), s.startRelay()}
	s.known = append(s.known, s.createList())
	for _, relay := range s.relays {
		relay.installFrontEnd(programs)
		relay.MustRun("postconf", "-M", "proxywrite/unix = proxywrite unix - - n - 1 proxymap")
		relay.MustRun("postconf", "virtual_alias_maps = hash:"+s.listFile()+" proxy:"+s.table("aliases"))
		relay.Restart()
	}
	s.agents = kit.NewCluster(t, kit.ClusterConfig{Size: 3, Program: filepath.Join(programs, "postraft")})
	startAgents(t, s.agents, s.relays)
	s.relays[0].Adopt("--watch", "hash:"+s.listFile())
	s.relays[1].Adopt()
	for _, relay := range s.relays {
		relay.MustRun("postconf", "postscreen_cache_map = proxy:raft:"+postscreenCache)
		relay.MustRun("postconf", "address_verify_map = proxy:raft:"+verifyCache)
		relay.Restart()
		awaitCurrentCopies(t, relay.Agent, 1)
	}
	s.agents[0].Must("", "table", "create", "notes")
	s.wantSharedCache()
	return s
}

// installFrontEnd replaces the front end as a package does, which leaves the running one alone.
func (r *mailRelay) installFrontEnd(programs string) {
	path := r.Path("sbin/postraft_proxymap")
	kit.Must(r.t, os.Remove(path))
	kit.CopyProgram(r.t, filepath.Join(programs, "postraft-proxymap"), path)
}

// upgradeInOutage upgrades one node while the database is down. The copy cannot be refilled meanwhile, so it must be usable as it is.
func (s *rollingSite) upgradeInOutage(node int) {
	agent := s.agents[node]
	forward := s.addForward(s.known[len(s.known)-1])
	s.server.stop()
	s.wantKnownMail()

	agent.End(syscall.SIGTERM)
	s.write(s.agents[(node+1)%len(s.agents)])
	s.writeCache(s.relays[(node+1)%len(s.relays)])
	list := s.createList()
	s.wantKnownMail()

	agent.Program = kit.Program(s.t, "postraft")
	if node < len(s.relays) {
		s.relays[node].installFrontEnd(filepath.Dir(agent.Program))
	}
	agent.Start()
	agent.AwaitReady(len(s.agents))
	s.write(agent)
	s.awaitList(list) // A relay discards a "valid" from before it has caught up with the tables.
	s.wantSharedCache()
	s.wantKnownMail()

	s.server.Start()
	s.deleteForward(forward) // The reader may change at this moment.
	for _, relay := range s.relays {
		relay.Restart()
		awaitCurrentCopies(s.t, relay.Agent, 1)
	}
}

func (s *rollingSite) wantKnownMail() {
	s.t.Helper()
	for _, relay := range s.relays {
		relay.wantOutcome(kit.Delivered, s.known...)
	}
}

// write puts a new key through an agent. It repeats that during an election.
func (s *rollingSite) write(agent *kit.Agent) {
	key := fmt.Sprint("key", len(s.written))
	testkit.Eventually(s.t, agent.Name+" accepts a write", func() error {
		if output, code := agent.Command("", "put", "notes", key, "value"); code != 0 {
			return fmt.Errorf("exit code %d: %s", code, output)
		}
		return nil
	})
	s.written = append(s.written, key)
}

// wantSharedCache checks that the cache has kept its entries, and that each relay sees a new write of the other.
func (s *rollingSite) wantSharedCache() {
	s.awaitCache() // This also waits for the end of a standby, whose cache is empty and is not shared.
	for _, relay := range s.relays {
		s.writeCache(relay)
	}
	s.awaitCache()
}

// writeCache stores a new client and a new valid address through a relay.
func (s *rollingSite) writeCache(relay *mailRelay) {
	for _, entry := range []cacheEntry{
		{table: postscreenCache, key: fmt.Sprint("192.0.2.", len(s.cached)), value: "4000000000;1;1;1;1"},
		{table: verifyCache, key: fmt.Sprintf("user%d@example.net", len(s.cached)), value: "0:0:4000000000:250 ok"},
	} {
		relay.storeInCache(entry)
		s.cached = append(s.cached, entry)
	}
}

// storeInCache repeats only a write that the relay has not accepted.
func (r *mailRelay) storeInCache(entry cacheEntry) {
	r.awaitCacheReply("update", entry.table, []string{"key", entry.key, "value", entry.value}, kit.StatusOK)
}

// awaitCache waits until both relays find all entries of the caches.
func (s *rollingSite) awaitCache() {
	for _, relay := range s.relays {
		for _, entry := range s.cached {
			relay.awaitCacheReply("lookup", entry.table, []string{"key", entry.key}, kit.StatusOK, entry.value)
		}
	}
}

// wantLocalRejections checks that the first relay, which has been upgraded, ignores a rejection of the second, whichever version that has.
// A deletion on the first must clear the rejections of both, without a warning about nodes of the last release.
func (s *rollingSite) wantLocalRejections() {
	own, foreign := rejectionOf("own@example.net"), rejectionOf("foreign@example.net")
	s.relays[0].storeInCache(own)
	s.relays[1].storeInCache(foreign)
	s.wantSharedCache() // A rejection that is shared arrives no later than these writes.
	s.relays[0].awaitCacheMiss(foreign)
	s.relays[1].awaitCacheMiss(own)

	for i, entry := range []cacheEntry{own, foreign} {
		if output, code := s.agents[0].Command("", "delete", entry.table, entry.key); code != 0 || output != "" {
			s.t.Fatalf("delete %s: exit code %d\n%s", entry.key, code, output)
		}
		s.relays[i].awaitCacheMiss(entry)
	}
}

func (r *mailRelay) awaitCacheMiss(entry cacheEntry) {
	r.t.Helper()
	r.awaitCacheReply("lookup", entry.table, []string{"key", entry.key}, kit.StatusNoKey, "")
}

// awaitCacheReply repeats a request for a shared cache until it gets the wanted reply.
func (r *mailRelay) awaitCacheReply(name, table string, attributes []string, want ...string) {
	r.t.Helper()
	client := r.Proxymap("proxywrite")
	defer client.Close()
	request := append([]string{"request", name, "table", "raft:" + table, "flags", cacheFlags}, attributes...)
	testkit.Eventually(r.t, fmt.Sprintf("%s answers %q", r.Agent.Name, request), func() error {
		reply, err := client.Ask(request...)
		if err != nil {
			return err
		}
		if !slices.Equal(reply, want) {
			return fmt.Errorf("the reply is %q, want %q", reply, want)
		}
		return nil
	})
}

// createList adds an address in a known domain to the watched file, as a list manager does.
func (s *rollingSite) createList() string {
	_, domain, _ := strings.Cut(s.known[0], "@")
	address := fmt.Sprintf("list%d@%s", s.data.nextSerial(), domain)
	s.listEntries += address + " " + s.data.newTarget() + "\n"
	kit.WriteSettled(s.t, s.listFile(), s.listEntries)
	if output, code := s.relays[0].Command("postmap", "hash:"+s.listFile()); code != 0 {
		s.t.Fatalf("postmap: exit code %d\n%s", code, output)
	}
	return address
}

func (s *rollingSite) listFile() string {
	return filepath.Join(s.dir, "lists")
}

// awaitList waits until all nodes have a list, whose mail must flow from then on.
func (s *rollingSite) awaitList(address string) {
	for _, agent := range s.agents {
		awaitEntry(s.t, agent, "lists", address)
	}
	s.known = append(s.known, address)
}

// wantChangesToArrive adds a list and a domain, and adds and deletes a forward. All nodes must follow, whichever version reads
// the database and the file.
func (s *rollingSite) wantChangesToArrive() {
	s.awaitList(s.createList())
	address := s.addDomain()
	s.deleteForward(s.addForward(address))
	s.known = append(s.known, address)
}

// addForward adds a forward in the domain of an address, and waits until all nodes have it.
func (s *rollingSite) addForward(address string) hostedForward {
	_, domain, _ := strings.Cut(address, "@")
	forward := hostedForward{address: "temporary@" + domain, target: s.data.newTarget()}
	s.data.forwards = append(s.data.forwards, forward)
	s.server.store(s.data.hosting)
	for _, agent := range s.agents {
		awaitEntry(s.t, agent, "aliases", forward.address)
	}
	return forward
}

// deleteForward undoes addForward, and waits until all nodes have followed.
func (s *rollingSite) deleteForward(forward hostedForward) {
	s.data.forwards = slices.DeleteFunc(s.data.forwards, func(other hostedForward) bool { return other.address == forward.address })
	s.server.store(s.data.hosting)
	for _, agent := range s.agents {
		awaitNoEntry(s.t, agent, "aliases", forward.address)
	}
}

func awaitNoEntry(t *testing.T, agent *kit.Agent, table, key string) {
	t.Helper()
	testkit.Eventually(t, agent.Name+" has lost "+key, func() error {
		values, err := agent.Admin(testkit.Patience).Lookup(t.Context(), table, [][]byte{[]byte(key)})
		if err == nil && values[0].Found {
			return fmt.Errorf("table %s still has it", table)
		}
		return err
	})
}

// TestRollingUpgrade follows the manual from the last release to this version, with an outage of the database at each step, and then
// returns one node. No write may be lost, and mail to existing recipients must be accepted throughout. Without the programs of the last
// release, it tests a rolling restart of this version.
func TestRollingUpgrade(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	thisVersion := filepath.Dir(kit.Program(t, "postraft"))
	lastRelease := cmp.Or(os.Getenv(lastReleaseVariable), thisVersion)
	s := startRollingSite(t, lastRelease)
	finishLoad := s.startLoad()
	for node, agent := range s.agents {
		s.wantCommandsToWork(thisVersion, agent)
		s.upgradeInOutage(node)
		s.wantCommandsToWork(lastRelease, agent)
		s.wantChangesToArrive()
		s.wantSharedCache()
		s.wantLocalRejections()
	}

	for _, relay := range s.relays {
		relay.Adopt("--repair", "--keep")
		s.awaitServerAnswers(relay)
	}
	s.welcome(s.startRelay(), s.relays...)

	// Once the file is back in main.cf, a new list works at once on its own host.
	s.relays[0].Adopt("--watch", "hash:"+s.listFile())
	s.relays[0].Restart()
	list := s.createList()
	s.relays[0].wantOutcome(kit.Delivered, list)
	s.awaitList(list)
	s.wantKnownMail()

	s.downgrade(lastRelease)
	finishLoad()
	for _, agent := range s.agents {
		for _, key := range s.written {
			awaitEntry(t, agent, "notes", key)
		}
		for _, entry := range s.cached {
			awaitEntry(t, agent, entry.table, entry.key)
		}
	}
}

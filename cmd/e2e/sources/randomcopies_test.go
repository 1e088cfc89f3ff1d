package sources

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/dict/fallback"
	"postraft/ops/api"
	"postraft/ops/source"
)

// TestFallback_RandomSites takes the copies of random queries through live lookups, syncs, a restart, an election and changes, and then
// stops the server. These are the invariants:
//
//   - Each answer in the outage is RETRY, or what postmap(1) got from the server after the last sync.
//   - No key that Postfix looks up for mail to existing recipients gets RETRY, unless the query hides which keys it finds.
func TestFallback_RandomSites(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for _, kind := range hostingKinds() {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(testSeed(t), 0))
			s := startRandomSite(t, kind, random)
			for range testkit.Size(2, 20) {
				for _, step := range shuffledCopy(random, []func(){s.changeData, s.lookUpLive, s.syncSomeCopy, s.restartReader, s.replaceLeader}) {
					step()
				}
				s.changeData()
				s.syncSomeCopy()
				syncOnAllReaders(t, s.agents[0], "--force")
				s.compareInOutage()
			}
		})
	}
}

// startRandomSite starts a database, and three agents that define a copy of each query. The first agent runs beside a Postfix.
func startRandomSite(t *testing.T, kind string, random *rand.Rand) *hostingSite {
	layout := randomSQLLayout(random)
	t.Logf("%+v", layout)
	s := startHostingSite(t, kind, layout, newHostingEditor(random))

	if kind == "ldap" {
		s.queries = randomSearches(random)
	} else {
		s.queries = randomSQLQueries(random, kind, layout)
	}
	// With this interval, the test decides what the last sync has seen.
	agentArgs := []string{"--source-interval", "1h"}
	queries := map[string]string{}
	for i, query := range s.queries {
		name := fmt.Sprint(i)
		queries[name] = query.text
		agentArgs = append(agentArgs, "--source", "copy"+name+"=fallback:"+s.table(name))
	}
	s.addTables(queries, 90)

	// No miss in relocated_maps rejects a recipient, so the relay passes all answers of the copies on unchanged.
	relay := startHostingRelay(t, "relocated_maps = proxy:"+strings.Join(s.copiedTables(), " proxy:")+"\n")
	s.startCluster(3, []*mailRelay{relay}, agentArgs...)
	relay.Adopt("--repair") // This connects Postfix to the agent, and makes no table a source.
	syncOnAllReaders(t, s.agents[0])
	awaitCurrentCopies(s.t, s.agents[0], len(s.queries))
	return s
}

// copiedTables returns the name that each query has in Postfix.
func (s *hostingSite) copiedTables() (tables []string) {
	for i := range s.queries {
		tables = append(tables, s.table(fmt.Sprint(i)))
	}
	return tables
}

func (s *hostingSite) changeData() {
	s.data.change(6)
	s.server.store(s.data.hosting)
}

// syncSomeCopy runs one round while a column keeps changing. It is forced, because the rows that were deleted while the reader was replaced
// look like the lag of a replica.
func (s *hostingSite) syncSomeCopy() {
	table := fmt.Sprint("copy", s.data.random.IntN(len(s.queries)))
	s.whileRowsChange(func() { syncOnce(s.t, s.agents[0], table, "--force") })
}

// whileRowsChange does some work while a column changes all the time.
func (s *hostingSite) whileRowsChange(work func()) {
	doneCh := make(chan struct{})
	var writer sync.WaitGroup
	defer writer.Wait()
	defer close(doneCh)
	writer.Go(func() {
		for {
			if err := s.server.touch(); err != nil {
				s.t.Error(err)
				return
			}
			select {
			case <-doneCh:
				return
			case <-time.After(20 * time.Millisecond):
			}
		}
	})
	work()
}

// lookUpLive looks up some keys while the server works, from which the copies may learn.
func (s *hostingSite) lookUpLive() {
	client := s.relays[0].Proxymap("proxymap")
	client.TableKind = dict.Fixed
	defer client.Close()
	keys := s.allKeys()
	for _, table := range s.copiedTables() {
		for range 20 {
			_, _, err := client.Lookup(table, pickOne(s.data.random, keys))
			kit.Must(s.t, err)
		}
	}
}

// endDisputes looks up each known key that the stored copy of a query answers as the server does. The copy can learn nothing from those.
// values has what the server has found.
//
// If a row changes and returns between two syncs, a live lookup or a rehearsal may have seen the server contradict an answer that the copy
// rightly keeps. The relay cannot tell that from a reader whose replica lags, so it defers the key until the server has agreed with the copy.
func (s *hostingSite) endDisputes(query int, values map[string]string) {
	table := s.copiedTables()[query]
	from, err := source.Parse("fallback:" + table)
	kit.Must(s.t, err)
	described, err := from.FallbackCopy(fmt.Sprint("copy", query))
	kit.Must(s.t, err)
	stored := storedCopy{}
	kit.Must(s.t, s.agents[0].Admin(testkit.Patience).Entries(s.t.Context(), described.RaftTable, nil, stored.add))

	client := s.relays[0].Proxymap("proxymap")
	client.TableKind = dict.Fixed
	defer client.Close()
	for _, key := range s.knownKeys() {
		value, isFound := values[key]
		copied, err := described.Lookup(stored, dict.Fold([]byte(key)))
		if err == nil && copied.Agrees(fallback.Answer{Found: isFound, Value: value}) {
			_, _, err := client.Lookup(table, key)
			kit.Must(s.t, err)
		}
	}
}

// A storedCopy has the entries of the raft table of one copy.
type storedCopy map[string]string

func (c storedCopy) add(key, value []byte) error {
	c[string(key)] = string(value)
	return nil
}

// Lookup implements stale.Tables.
func (c storedCopy) Lookup(_ string, key []byte) (value []byte, found bool, err error) {
	text, found := c[string(key)]
	return []byte(text), found, nil
}

// restartReader changes the data while the reader of the first copy restarts.
func (s *hostingSite) restartReader() {
	reader := awaitReaders(s.t, s.agents[0])["copy0"]
	s.restart(reader, s.changeData)
}

// replaceLeader changes the data while the others elect a new leader.
func (s *hostingSite) replaceLeader() {
	var leader *kit.Agent
	testkit.Eventually(s.t, "an agent leads", func() error {
		for _, agent := range s.agents {
			if status, err := agent.Status(); err == nil && status.State == "leader" {
				leader = agent
				return nil
			}
		}
		return fmt.Errorf("none of %d does", len(s.agents))
	})
	follower := s.agents[(slices.Index(s.agents, leader)+1)%len(s.agents)]
	s.restart(leader.Name, func() {
		s.changeData()
		follower.AwaitStatus("another agent leads", func(status api.Status) error {
			if status.Leader == "" || status.Leader == leader.Name {
				return fmt.Errorf("the leader is %q", status.Leader)
			}
			return nil
		})
	})
}

// restart restarts the agent with a name.
func (s *hostingSite) restart(name string, meanwhile func()) {
	i := slices.IndexFunc(s.agents, func(agent *kit.Agent) bool { return agent.Name == name })
	if i < 0 {
		s.t.Fatalf("there is no agent %q", name)
	}
	restartAgent(s.agents[i], len(s.agents), meanwhile)
}

// knownKeys returns what Postfix looks up for messages to the known addresses.
func (s *hostingSite) knownKeys() []string {
	var keys []string
	for _, address := range s.data.knownAddresses() {
		local, domain, _ := strings.Cut(address, "@")
		keys = append(keys, address, "@"+domain, domain)
		if local != "" {
			keys = append(keys, local+"+news@"+domain, strings.ToUpper(address))
		}
	}
	return append(keys, "stranger@far.test", "far.test")
}

// allKeys returns the known keys, and many that resemble them or were known earlier.
func (s *hostingSite) allKeys() []string {
	lookalikes := []string{"jose", "JOSÈ", "joerg", "jorg", "ánn", "annlee", "ann-lee", "lee", "ann.lee.x", "bob.lee", "a.n", "04711", "%",
		"nobody", "busy", "info,jobs", anyLogin}
	logins := slices.Concat(asciiLogins(), internationalLogins(), aliasLogins(), lookalikes)
	keys := slices.Concat(s.knownKeys(), logins)
	for _, domain := range slices.Concat(s.data.formerDomains, s.data.domainNames(), []string{"far.test", "berlin", "exämple.com"}) {
		keys = append(keys, domain, "@"+domain, "."+domain, "sub."+domain)
		for _, login := range logins {
			keys = append(keys, login+"@"+domain)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// compareInOutage asks the server for all keys, stops it, and then asks the relay.
func (s *hostingSite) compareInOutage() {
	keys := s.allKeys()
	if s.kind == "pgsql" && kit.PostfixIsBefore(s.t, 3, 8) {
		// Such a Postfix finds no international address in PostgreSQL. The manual says that the copy does.
		keys = slices.DeleteFunc(keys, func(key string) bool { return !dict.IsASCII([]byte(key)) })
	}
	var values []map[string]string
	for _, table := range s.copiedTables() {
		values = append(values, askPostmap(s.t, s.relays[0].Config(), table, keys))
	}
	awaitCurrentCopies(s.t, s.agents[0], len(s.queries))
	for query := range s.queries {
		s.endDisputes(query, values[query])
	}

	s.server.stop()
	for i, table := range s.copiedTables() {
		if faults := s.compareCopy(table, s.queries[i], keys, values[i]); len(faults) > 0 {
			s.t.Errorf("copy%d has %d faults for %s\n%s", i, len(faults), s.queries[i].text, strings.Join(faults[:min(len(faults), 5)], "\n"))
		}
	}
	if s.t.Failed() {
		s.t.Fatalf("the data is %+v\n%s", s.data.hosting, s.agents[0].Must("", "status"))
	}
	s.server.Start()
	s.relays[0].Reload() // Otherwise Postfix avoids the server for a minute.
}

// compareCopy describes each key for which the relay's answer breaks an invariant. values has what the server has found.
func (s *hostingSite) compareCopy(table string, query randomQuery, keys []string, values map[string]string) (faults []string) {
	client := s.relays[0].Proxymap("proxymap")
	client.TableKind = dict.Fixed
	defer client.Close()
	known := s.knownKeys()
	for _, key := range keys {
		status, value, err := client.Lookup(table, asDaemonSends(key))
		kit.Must(s.t, err)
		want, isFound := values[key]
		switch {
		case status == kit.StatusOK && isFound && sortedValues(value) == sortedValues(want):
		case status == kit.StatusNoKey && !isFound:
		case status != kit.StatusRetry:
			faults = append(faults, fmt.Sprintf("WRONG: %s has status %s and the value %q, but the server had %q", key, status, value, want))
		case !query.mayDefer && slices.Contains(known, key) && dict.IsASCII([]byte(key)):
			faults = append(faults, fmt.Sprintf("%s is deferred, but the server had %q", key, want))
		}
	}
	slices.Sort(faults)
	return faults
}

// asDaemonSends folds a key outside ASCII, as Postfix's daemons do before they send it to proxymap(8).
func asDaemonSends(key string) string {
	if dict.IsASCII([]byte(key)) {
		return key
	}
	return string(dict.Fold([]byte(key)))
}

// sortedValues removes the differences in order that a server may show between two lookups.
func sortedValues(list string) string {
	return strings.Join(slices.Sorted(strings.SplitSeq(list, ",")), ",")
}

package sourcesync_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"postraft/cluster/clustertest"
	"postraft/dict/base/testkit"
	"postraft/ops/source"
	"postraft/ops/source/sourcesync"
	"postraft/ops/source/sourcetest"
	"postraft/ops/tables"
)

// These are the last lines of the files that the tests of databases use.
const (
	aliasDump    = "dump_query = SELECT address, goto FROM alias"
	mailboxDump  = "dump_query = SELECT address, maildir FROM mailbox"
	aliasQuery   = "query = SELECT goto FROM alias WHERE address = '%s'"
	mailboxQuery = "query = SELECT maildir FROM mailbox WHERE address = '%s'"
)

// These stand for the answers that are no value.
const (
	notFound = "(not found)"
	noAnswer = "(no answer)"
)

// simulateDatabase runs a test on the simulated clock, with a site whose tables come from a database in memory. Its hosts db1 and db2
// begin with the same 40 aliases and mailboxes, such as alias0@example.com and box0@example.com.
func simulateDatabase(t *testing.T, size int, test func(s *site)) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newSite(t, size)
		s.database = sourcetest.NewDatabase()
		s.server = s.database.Server("db1")
		s.replica = s.database.Server("db2")
		for _, server := range []*sourcetest.Server{s.server, s.replica} {
			for i := range 40 {
				server.Put("alias", fmt.Sprintf("alias%d@example.com box%[1]d@example.com", i))
				server.Put("mailbox", fmt.Sprintf("box%d@example.com example.com box%[1]d/", i))
			}
		}
		test(s)
	})
}

// define adds a table without source_interval. It is a source if its file has a dump_query, and otherwise a fallback copy.
func (s *site) define(name, hosts, lines string) {
	s.Helper()
	setting := "mysql:/etc/postfix/" + name + ".cf"
	if !strings.Contains(lines, "dump_query") {
		setting = "fallback:" + setting
	}
	from, err := source.Parse(setting)
	if err != nil {
		s.Fatal(err)
	}
	from.Text = sourcetest.Login(hosts) + lines + "\n"
	s.database.Attach(&from)
	s.tables[name] = sourcesync.Table{Table: name, Source: from, Setting: setting, Every: sourcesync.DefaultInterval, IsAdaptive: true}
}

// setInterval gives a table a source_interval.
func (s *site) setInterval(name string, every time.Duration) {
	table := s.tables[name]
	table.Every = every
	table.IsAdaptive = false
	s.tables[name] = table
}

// startAll starts an agent with the defined tables on each node.
func (s *site) startAll() {
	for _, node := range s.Nodes {
		s.startWith(node, s.definedTables())
	}
}

// reload gives all agents the tables as they are defined now.
func (s *site) reload() {
	for _, node := range s.Nodes {
		s.agent(node).Configure(s.definedTables(), "")
	}
}

func (s *site) definedTables() []sourcesync.Table {
	return slices.Collect(maps.Values(s.tables))
}

// nodeTables lets a fallback copy read the raft tables of a node.
type nodeTables struct {
	node *clustertest.Node
}

func (n nodeTables) Lookup(name string, key []byte) (value []byte, found bool, err error) {
	table, exists := n.node.FSM().State().Table(name)
	if !exists {
		return nil, false, fmt.Errorf("there is no table %s", name)
	}
	value, found = table.Permanent().Get(key)
	return value, found, nil
}

// lookUp returns what a source or a copy says about a key on the leader.
func (s *site) lookUp(table sourcesync.Table, key string) string {
	s.Helper()
	stored := nodeTables{node: s.Leader()}
	value, found, err := stored.Lookup(table.Table, []byte(key))
	if table.Source.IsFallback() {
		described, describeErr := table.Source.FallbackCopy(table.Table)
		if describeErr != nil {
			s.Fatal(describeErr)
		}
		answer, lookupErr := described.Lookup(stored, []byte(key))
		value, found, err = []byte(answer.Value), answer.Found, lookupErr
	}
	switch {
	case err != nil:
		return noAnswer
	case !found:
		return notFound
	}
	return string(value)
}

func (s *site) check(name, key, want string) error {
	if got := s.lookUp(s.tables[name], key); got != want {
		return fmt.Errorf("%s has %s for %s, want %s", name, got, key, want)
	}
	return nil
}

// want ensures that a table has an answer now.
func (s *site) want(name, key, want string) {
	s.Helper()
	if err := s.check(name, key, want); err != nil {
		s.Error(err)
	}
}

// within ensures that a table gets an answer within some time.
func (s *site) within(limit time.Duration, name, key, want string) {
	s.Helper()
	testkit.Within(s.T, limit, "the answer arrives", func() error { return s.check(name, key, want) })
}

func (s *site) awaitNoneStale() {
	s.Helper()
	s.awaitStale()
}

// awaitStale waits until exactly the named tables are stale on the leader. The names must be sorted.
func (s *site) awaitStale(names ...string) {
	s.Helper()
	testkit.Within(s.T, 2*time.Minute, fmt.Sprint("the stale tables are ", names), func() error {
		leader := s.agent(s.Leader())
		var stale []string
		for _, table := range leader.StaleTables() {
			stale = append(stale, table.Table)
		}
		for name := range s.tables {
			if leader.Registered()[name] == "" {
				return fmt.Errorf("%s has no source yet", name)
			}
		}
		if fmt.Sprint(stale) != fmt.Sprint(names) {
			return fmt.Errorf("they are %+v", leader.StaleTables())
		}
		return nil
	})
}

// syncNow does what "postraft source sync" does.
func (s *site) syncNow(name string, options tables.ImportOptions) {
	s.Helper()
	leader := s.agent(s.Leader())
	if _, err := leader.Sync(s.Context(), leader.service, name, options, new(atomic.Int64)); err != nil {
		s.Fatal(err)
	}
}

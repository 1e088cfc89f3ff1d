package reader_test

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"postraft/dict/fallback/copytable"
	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/memdb"
	"postraft/ops/source/internal/reader"
	"postraft/ops/source/internal/tablecf"
)

// These are the last lines of the files that the tests use.
const (
	aliasDump    = "dump_query = SELECT address, goto FROM alias"
	mailboxDump  = "dump_query = SELECT address, maildir FROM mailbox"
	aliasQuery   = "query = SELECT goto FROM alias WHERE address = '%s'"
	mailboxQuery = "query = SELECT maildir FROM mailbox, domain WHERE address = '%s' AND name = mailbox.domain AND active = 1"
	twinQuery    = "query = SELECT goto FROM alias, twin WHERE name = '%d' AND address = CONCAT('%u', '@', base)"
)

// These stand for the answers that are no value.
const (
	notFound = "(not found)"
	noAnswer = "(no answer)"
)

// A site is a database in memory with a Reader. It commits each outcome, as a raft table would.
type site struct {
	*testing.T
	database *memdb.Database
	server   *memdb.Server // the first host
	hosts    string

	reader  *reader.Reader
	request reader.Request
	files   map[string]string  // by table
	stored  map[string]entries // by table
	adjust  func(*reader.Table)
}

// simulate runs a test on the simulated clock. Its site has the hosts db1 and db2, with the same few rows.
func simulate(t *testing.T, test func(s *site)) {
	synctest.Test(t, func(t *testing.T) {
		s := &site{
			T:        t,
			database: memdb.NewDatabase(),
			hosts:    "db1",
			reader:   &reader.Reader{},
			request:  reader.Request{Pool: &conn.Pool{}, StatementLimit: 10 * time.Second},
			files:    map[string]string{},
			stored:   map[string]entries{},
		}
		s.server = s.database.Server("db1")
		for _, server := range []*memdb.Server{s.server, s.database.Server("db2")} {
			server.Put("domain", "example.com 1", "example.net 1")
			server.Put("mailbox", "ann@example.com example.com ann/", "bob@example.net example.net bob/")
			server.Put("alias", "info@example.com ann@example.com", "sales@example.net bob@example.net")
			server.Put("twin", "old.example example.com")
		}

		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		running.Go(func() { s.request.Pool.Run(ctx) })
		time.Sleep(time.Millisecond) // The simulated clock advances only once the pool runs.
		test(s)
	})
}

// addMailboxes adds the mailboxes box0@example.com, box1@example.com and so on.
func (s *site) addMailboxes(count int) {
	var rows []string
	for i := range count {
		rows = append(rows, fmt.Sprintf("box%d@example.com example.com box%[1]d/", i))
	}
	s.server.Put("mailbox", rows...)
}

// table returns the description of a table. It is a source if its file has a dump_query, and otherwise a fallback copy.
func (s *site) table(name string) reader.Table {
	s.Helper()
	file, err := tablecf.Parse(name, []byte(memdb.Login(s.hosts)+s.files[name]+"\n"))
	if err != nil {
		s.Fatal(err)
	}
	opened := conn.Table{Driver: s.database, File: file}
	table := reader.Table{Table: opened, Name: name, Notes: opened.NewNotes(), Rows: new(atomic.Int64)}
	if file.Get("dump_query") == "" {
		table.Query, err = reader.NewQuery(opened)
		if err != nil {
			s.Fatal(err)
		}
		table.Stored = s.stored[name]
	}
	if s.adjust != nil {
		s.adjust(&table)
	}
	return table
}

// A roundResult has the outcomes of a round by table.
type roundResult struct {
	reader.Result
	of map[string]reader.Outcome
}

// try runs a round with the named tables, or else with all, and commits what has been read.
func (s *site) try(names ...string) roundResult {
	s.Helper()
	if len(names) == 0 {
		names = slices.Sorted(maps.Keys(s.files))
	}
	request := s.request
	for _, name := range names {
		request.Tables = append(request.Tables, s.table(name))
	}
	result := roundResult{Result: s.reader.Read(s.Context(), request), of: map[string]reader.Outcome{}}
	for i, outcome := range result.Outcomes {
		result.of[names[i]] = outcome
		s.commit(names[i], outcome)
	}
	return result
}

// round is like try, but fails the test if a table fails.
func (s *site) round(names ...string) roundResult {
	s.Helper()
	result := s.try(names...)
	for name, outcome := range result.of {
		if outcome.Err != nil {
			s.Fatalf("%s: %v", name, outcome.Err)
		}
	}
	return result
}

// fill runs rounds until no lookup is pending.
func (s *site) fill() {
	s.Helper()
	isPending := func(outcome reader.Outcome) bool { return outcome.Update != nil && outcome.Update.Pending > 0 }
	for range 100 {
		if !slices.ContainsFunc(s.round().Outcomes, isPending) {
			return
		}
	}
	s.Fatal("the copies are never filled")
}

func (s *site) commit(name string, outcome reader.Outcome) {
	if outcome.Reading != nil {
		s.stored[name] = entries{}
		for key, value := range outcome.Reading.All() {
			s.stored[name][string(key)] = string(value)
		}
	}
	if update := outcome.Update; update != nil {
		if update.StartsAfresh {
			s.stored[name] = entries{}
		}
		maps.Copy(s.stored[name], update.Edits)
		maps.DeleteFunc(s.stored[name], func(_, value string) bool { return value == "" })
	}
}

// answer returns what a source or a copy says about a key.
func (s *site) answer(name, key string) string {
	stored := s.stored[name]
	if s.table(name).Query == nil {
		if value, found := stored[key]; found {
			return value
		}
		return notFound
	}
	answer := copytable.NewFromStrings(func(key string) string { return stored[key] }).Lookup(key)
	switch answer.Status {
	case copytable.Found:
		return answer.Value
	case copytable.NotFound:
		return notFound
	default:
		return noAnswer
	}
}

func (s *site) want(name, key, want string) {
	s.Helper()
	if got := s.answer(name, key); got != want {
		s.Errorf("%s has %s for %s, want %s", name, got, key, want)
	}
}

// entries implements copyfill.Stored.
type entries map[string]string

func (e entries) Get(key []byte) ([]byte, bool) {
	value, found := e[string(key)]
	return []byte(value), found
}

func (e entries) All() iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for _, key := range slices.Sorted(maps.Keys(e)) {
			if !yield([]byte(key), []byte(e[key])) {
				return
			}
		}
	}
}

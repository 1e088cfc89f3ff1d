package proxy_test

// This file has the site whose requests recorded_test.go records: its tables, and the database behind them.
//
//	raft:aliases, raft:boxes     are synchronized from mysql:aliases and mysql:boxes
//	mysql:lists, mysql:users     have fallback copies
//	mysql:elsewhere              has no copy, and is on a server that never hangs
//	raft:local                   is an ordinary raft table

import (
	"iter"
	"net"
	"strings"
	"sync"
	"time"

	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/proxy"
)

// probeKey is the first key of each raft table, so the server uses it to test the database.
const probeKey = "a@a.test"

// syncedEntries returns what each table contained at the last sync.
func syncedEntries() map[string]string {
	return map[string]string{probeKey: "old", "ann@a.test": "same", "moved@a.test": "old", "gone@a.test": "old", "forced@a.test": "old"}
}

// currentEntries returns what each table of the database contains now.
func currentEntries() map[string]string {
	return map[string]string{probeKey: "new", "ann@a.test": "same", "moved@a.test": "new", "added@a.test": "new", "forced@a.test": "new"}
}

// A condition is what the database does with a query.
type condition string

const (
	answering condition = "answers"
	failing   condition = "fails"
	hanging   condition = "hangs"
	refusing  condition = "is misconfigured"
	emptied   condition = "is emptied"
)

// A recordedSite implements failover.Catalog, and plays the stock proxymap(8).
type recordedSite struct {
	plainCatalog
	isShareable bool

	mu        sync.Mutex // guards the fields below
	condition condition
	queries   []string
}

func (s *recordedSite) set(c condition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.condition = c
}

func (s *recordedSite) is(c condition) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.condition == c
}

// takeQueries returns the requests that the stock service has received since the previous call.
func (s *recordedSite) takeQueries() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	queries := s.queries
	s.queries = nil
	return queries
}

// serveStock plays one process of the stock service until its connection ends.
func (s *recordedSite) serveStock(conn net.Conn) {
	defer conn.Close()
	buffer := make([]byte, 4096)
	for {
		n, err := conn.Read(buffer)
		if err != nil {
			return
		}
		request := strings.ReplaceAll(string(buffer[:n]), "\x00", "|")
		s.mu.Lock()
		s.queries = append(s.queries, request)
		s.mu.Unlock()
		writeReply(conn, s.replyTo(request))
	}
}

func (s *recordedSite) replyTo(request string) string {
	_, key, isLookup := strings.Cut(strings.TrimSuffix(request, "||"), "|key|")
	if !isLookup {
		return "status|0|flags|80||"
	}
	for s.is(hanging) && !strings.Contains(request, "elsewhere") {
		time.Sleep(37 * time.Millisecond) // No timer of the server expires at the same simulated instant.
	}
	value, exists := currentEntries()[strings.ToLower(key)]
	reply := found(value)
	switch {
	case s.is(failing):
		reply = retry
	case s.is(refusing):
		reply = "status|5|value|||"
	case s.is(emptied) || !exists:
		reply = noKey
	}
	if strings.Contains(request, "instance_flags") {
		return strings.Replace(reply, "|value|", "|flags|80|value|", 1)
	}
	return reply
}

func (s *recordedSite) config() proxy.Config {
	raftTables := newTables()
	for _, name := range []string{"aliases", "boxes", "local"} {
		raftTables.set(name, table{entries: syncedEntries()})
	}
	return proxy.Config{Tables: raftTables, Catalog: s}
}

func (*recordedSite) approval() *proxy.Approval {
	return proxy.ParseApproval("proxy:raft:aliases proxy:raft:boxes proxy:raft:local",
		"proxy:mysql:aliases proxy:mysql:boxes proxy:mysql:lists proxy:mysql:users proxy:mysql:elsewhere")
}

func (s *recordedSite) Copies() fallback.Copies {
	return fallback.Copies{
		"mysql:lists": {RaftTable: "lists", QueryDigest: "q", Server: "db", IsShareable: s.isShareable},
		"mysql:users": {RaftTable: "users", QueryDigest: "q", Server: "db", IsShareable: s.isShareable, IsEmptied: s.is(emptied)},
	}
}

func (s *recordedSite) Originals() fallback.Originals {
	return fallback.Originals{
		"aliases": {Name: "mysql:aliases", Server: "db", IsShareable: s.isShareable},
		"boxes":   {Name: "mysql:boxes", Server: "db", IsShareable: s.isShareable, IsEmptied: s.is(emptied)},
	}
}

func (*recordedSite) IsOverridden(_ string, key []byte) bool {
	return string(key) == "forced@a.test"
}

func (*recordedSite) Rule(string) *stale.Rule {
	return &stale.Rule{
		RecipientTables: []string{"raft:boxes", "mysql:users", "raft:local"},
		Copies:          []string{"lists", "users"},
		Deciders: map[string]stale.Decider{
			"raft:boxes":  {DependsOn: []string{"aliases", "boxes"}},
			"mysql:users": {DependsOn: []string{"lists", "users"}},
		},
	}
}

func (s *recordedSite) State(string) (fallback.Tables, error) {
	return s, nil
}

// Lookup returns an entry of a fallback copy in its stored form.
func (*recordedSite) Lookup(table string, key []byte) (value []byte, found bool, err error) {
	if synced, exists := syncedEntries()[string(key)]; exists {
		return []byte("OK " + synced), true, nil
	}
	return twoCopies{}.Lookup(table, key)
}

func (*recordedSite) Entries(string) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) { yield([]byte(probeKey), []byte("OK old")) }
}

package proxy_test

// This file measures what one lookup costs the server. Its client, its tables and its stock service allocate nothing themselves.

import (
	"bytes"
	"iter"
	"net"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/proxy"
)

// A quietSite implements proxy.Tables, failover.Catalog and proxy.MissChecker. Its database finds no key.
type quietSite struct {
	plainCatalog
	copies    fallback.Copies
	originals fallback.Originals
	rule      stale.Rule
	entries   map[string][]byte // of every raft table
}

func (s *quietSite) Table(string) proxy.Table               { return &quietTable{site: s} }
func (s *quietSite) Copies() fallback.Copies                { return s.copies }
func (s *quietSite) Originals() fallback.Originals          { return s.originals }
func (s *quietSite) State(string) (fallback.Tables, error)  { return s, nil }
func (s *quietSite) Rule(string) *stale.Rule                { return &s.rule }
func (*quietSite) CheckMiss(string, stale.Miss) error       { return nil }
func (*quietSite) Entries(string) iter.Seq2[[]byte, []byte] { return func(func(_, _ []byte) bool) {} }

func (s *quietSite) Lookup(_ string, key []byte) (value []byte, found bool, err error) {
	value, found = s.entries[string(key)]
	return value, found, nil
}

// A quietTable supports only lookups.
type quietTable struct {
	proxy.Table
	site *quietSite
}

func (*quietTable) Kind() dict.Flags { return dict.Fixed }

func (t *quietTable) Lookup(key []byte) ([]byte, bool, error) {
	return t.site.Lookup("", key)
}

func (t *quietTable) LookupQuickly(key []byte, _ dict.Flags) ([]byte, bool, error) {
	return t.Lookup(key)
}

func dialQuietSite(t testing.TB) *client {
	site := &quietSite{
		copies: fallback.Copies{"mysql:copied": {RaftTable: "copied", QueryDigest: "q", Server: "db"}},
		originals: fallback.Originals{
			"migrated":  {Name: "mysql:original", Server: "db"},
			"shareable": {Name: "mysql:original", Server: "db", IsShareable: true},
		},
		entries: map[string][]byte{"ann@a.test": []byte("1"), "{definition}": []byte("q"), "{user}@{domain}": []byte("NOKEY")},
	}
	stock := listenAsStock(t, func(conn net.Conn) {
		defer conn.Close()
		request := make([]byte, 4096)
		reply := encoded(noKey)
		for {
			if _, err := conn.Read(request); err != nil {
				return
			}
			conn.Write(reply)
		}
	})
	return serve(t, proxy.Config{Tables: site, Catalog: site, Misses: site}, func(svc *proxy.Service) {
		svc.Write = false
		svc.Passthrough = stock
		svc.Approve(proxy.ParseApproval("proxy:raft:local proxy:raft:migrated proxy:raft:shareable",
			"proxy:mysql:plain proxy:mysql:copied proxy:mysql:original"))
	}).dial()
}

// encoded replaces the bars in a request or a reply with NUL bytes.
func encoded(text string) []byte {
	return []byte(strings.ReplaceAll(text, "|", "\x00"))
}

// roundTripper returns a function that sends a request, and checks its reply.
func (c *client) roundTripper(request, want []byte) func() {
	c.SetReadDeadline(time.Time{}) // Thousands of lookups may take longer than one is allowed to.
	buffer := make([]byte, 4096)
	return func() {
		c.Write(request)
		n, err := c.Read(buffer)
		if !bytes.Equal(buffer[:n], want) {
			c.t.Fatalf("got %q (%v), want %q", buffer[:n], err, want)
		}
	}
}

// TestLookup_NoAllocations ensures that the event loop allocates nothing for a lookup in a raft table, whether or not it finds the key, or
// asks a server first.
func TestLookup_NoAllocations(t *testing.T) {
	// AllocsPerRun sets this too, but the event loop must know it from its start, or it would keep the only processor while it waits.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	c := dialQuietSite(t)
	limit := 0.0
	replyByRequest := map[string]string{
		raftLookup("local", "Ann@a.test"): found("1"),
		raftLookup("local", "New@a.test"): noKey,
	}
	if noEventLoop() || runtime.GOOS != "linux" {
		limit = 3 // A goroutine starts a timer for each write, and prepares a miss for a query of its own.
	} else {
		replyByRequest[raftLookup("migrated", "New@a.test")] = noKey
		replyByRequest[lookupIn("plain", "new@a.test")] = noKey
	}
	for request, reply := range replyByRequest {
		if got := testing.AllocsPerRun(50, c.roundTripper(encoded(request), encoded(reply))); got > limit {
			t.Errorf("%s: %v allocations, want at most %v", request, got, limit)
		}
	}
}

// TestOpen_KeepsOnlyShortName ensures that an open table does not keep the repeated "proxy:" of the name in the request.
func TestOpen_KeepsOnlyShortName(t *testing.T) {
	const tables = 40
	prefix := strings.Repeat("proxy:", 50_000)
	c := serve(t, proxy.Config{}, nil).dial()
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	for i := range tables {
		c.open(prefix + "raft:t" + strconv.Itoa(i))
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	if grown := int(after.HeapAlloc) - int(before.HeapAlloc); grown > tables*len(prefix)/2 {
		t.Errorf("the heap has grown by %d bytes", grown)
	}
}

// BenchmarkTables measures a miss in each kind of table. The CPU time includes that of the client and the stock service.
func BenchmarkTables(b *testing.B) {
	for _, table := range []string{"raft:local", "mysql:plain", "mysql:copied", "raft:migrated", "raft:shareable"} {
		b.Run(table, func(b *testing.B) {
			b.ReportAllocs()
			request := encoded("request|lookup|table|" + table + "|flags|16384|key|xxxxxxxxxx@a.test||")
			user := request[bytes.IndexByte(request, 'x'):]
			lookUp := dialQuietSite(b).roundTripper(request, encoded(noKey))
			before := cpuNanoseconds(b)
			for i := int64(0); b.Loop(); i++ {
				strconv.AppendInt(user[:0], i, 10) // Each lookup has another key.
				lookUp()
			}
			b.ReportMetric(float64(cpuNanoseconds(b)-before)/float64(b.N), "cpu-ns/op")
		})
	}
}

func cpuNanoseconds(b *testing.B) int64 {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return usage.Utime.Nano() + usage.Stime.Nano()
}

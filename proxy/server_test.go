package proxy_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/proxy"
	"postraft/proxy/master"
)

const lookupA = "request|lookup|table|raft:t|flags|0|key|a||"

// TestServer_Statuses ensures that each error of a table has its status, that an open of an approved table is
// OK whatever the table's state, and that only surely absent keys are NOKEY.
func TestServer_Statuses(t *testing.T) {
	for _, tc := range []struct {
		name string
		err  error
		want string
	}{
		{"retry", dict.ErrRetry, "2"},
		{"wrapped", fmt.Errorf("no leader: %w", dict.ErrRetry), "2"},
		{"no table", dict.ErrNoTable, "2"},
		{"unknown outcome", dict.ErrUnknownOutcome, "2"},
		{"config", dict.ErrConfig, "5"},
		{"read only", dict.ErrReadOnly, "5"},
		{"bad source", dict.ErrBadSource, "5"},
		{"anything else", errors.New("surprise"), "2"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			h := serve(t, proxy.Config{}, nil)
			tb := h.tables.set("t", table{entries: map[string]string{"a": "1"}, err: tc.err})
			c := h.dial()
			c.send("request|open|table|raft:t|flags|0||")
			c.want("status|0|flags|16||")
			for _, r := range []struct{ request, rest string }{
				{lookupA, "value||"},
				{"request|delete|table|raft:t|flags|0|key|a||", ""},
				{"request|update|table|raft:t|flags|0|key|a|value|1||", ""},
				{"request|sequence|table|raft:t|flags|0|function|0||", "key||value||"},
			} {
				if tc.err == dict.ErrNoTable && strings.Contains(r.request, "|update|") {
					continue // makes the table
				}
				c.send(r.request)
				c.want("status|" + tc.want + "|" + r.rest + "|")
			}
			h.tables.mu.Lock()
			tb.err = nil
			h.tables.mu.Unlock()
			c.send(lookupA)
			c.want("status|0|value|1||")
			c.send("request|lookup|table|raft:t|flags|0|key|b||")
			c.want("status|1|value|||")
		})
	}
}

// refusedWrites is a WriteChecker that refuses each update of the table t, and the deletion of its key a.
type refusedWrites struct{}

func (refusedWrites) CheckUpdate(table string) error {
	if table == "t" {
		return dict.ErrReadOnly
	}
	return nil
}

func (r refusedWrites) CheckDelete(table string, key []byte) error {
	if string(key) == "a" {
		return r.CheckUpdate(table)
	}
	return nil
}

// TestServer_RefusedWrites ensures that a write which Config.Writes refuses fails, and leaves the table unchanged.
func TestServer_RefusedWrites(t *testing.T) {
	h := serve(t, proxy.Config{Writes: refusedWrites{}}, nil)
	h.tables.set("t", table{entries: map[string]string{"a": "1", "b": "1"}})
	c := h.dial()
	c.send("request|update|table|raft:t|flags|0|key|a|value|2||")
	c.want("status|5||")
	c.send("request|delete|table|raft:t|flags|0|key|a||")
	c.want("status|5||")
	c.send("request|delete|table|raft:t|flags|0|key|b||")
	c.want("status|0||")
	c.send(lookupA)
	c.want("status|0|value|1||")
}

// TestServer_CreatesOnWrite ensures that opening an approved raft table on a proxywrite service makes it, and
// that on a proxymap service it does not.
func TestServer_CreatesOnWrite(t *testing.T) {
	for _, write := range []bool{true, false} {
		h := serve(t, proxy.Config{}, func(svc *proxy.Service) { svc.Write = write })
		c := h.dial()
		c.send(lookupA)
		c.want("status|2|value|||")
		c.send("request|open|table|raft:t|flags|0||")
		c.want("status|0|flags|16||")
		if !write {
			c.send(lookupA)
			c.want("status|2|value|||")
			continue
		}
		// A cache that is new is empty at once, not out of order.
		c.send(lookupA)
		c.want("status|1|value|||")
		c.send("request|update|table|raft:other|flags|0|key|a|value|1||")
		c.want("status|0||")
	}
}

// TestServer_OpenWithoutLeader ensures that the open of a table that is not there is answered before the table is created, which
// needs a leader.
func TestServer_OpenWithoutLeader(t *testing.T) {
	h := serve(t, proxy.Config{WriteTimeout: 100 * time.Millisecond}, nil)
	blocked := make(chan struct{})
	h.tables.set("t", table{block: true, blocked: blocked})
	c := h.dial()
	c.open("raft:t")
	<-blocked
	c.send(lookupA)
	c.want("status|2|value|||")
}

// TestServer_Deny ensures that unapproved and unreachable tables are refused with the log lines of
// proxymap(8), which name the parameter, and that a new approval holds at once.
func TestServer_Deny(t *testing.T) {
	var log syncBuffer
	h := serve(t, proxy.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(svc *proxy.Service) {
		svc.Write = false
		svc.Approve(proxy.ParseApproval("proxy:hash:/etc/aliases"))
		svc.Hint = "keep the stock service"
	})
	h.tables.set("t", table{entries: map[string]string{"a": "1"}})
	c := h.dial()
	for _, table := range []string{"raft:t", "hash:/etc/aliases", "hash:/etc/other"} {
		c.send("request|open|table|" + table + "|flags|0||")
		c.want("status|4|flags|0||")
		c.send("request|lookup|table|" + table + "|flags|0|key|k||")
		c.want("status|4|value|||")
	}
	c.send("request|update|table|raft:t|flags|0|key|a|value|1||")
	c.want("status|4||")
	c.send("request|open|table|nocolon|flags|0||")
	c.want("status|3|flags|0||")
	for _, want := range []string{`request for unapproved table: \"raft:t\"`,
		"to approve this table for read-only access, list proxy:raft:t in main.cf:proxy_read_maps",
		"refusing raft:t update request on non-proxywrite service", "keep the stock service"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("no %s in the log:\n%s", want, log.String())
		}
	}
	if n := strings.Count(log.String(), `unapproved table: \"raft:t\"`); n != 1 {
		t.Errorf("logged %d times", n)
	}
	h.svc.Approve(proxy.ParseApproval("proxy:raft:t"))
	c.send(lookupA)
	c.want("status|0|value|1||")
}

// TestServer_Pipelined ensures that requests that arrive together, or in any pieces, are answered in order.
func TestServer_Pipelined(t *testing.T) {
	h := serve(t, proxy.Config{}, nil)
	entries := map[string]string{}
	var requests, replies strings.Builder
	for i := range 500 {
		fmt.Fprintf(&requests, "request|lookup|table|raft:t|flags|0|key|k%d||", i)
		fmt.Fprintf(&replies, "status|0|value|v%d||", i)
		entries[fmt.Sprint("k", i)] = fmt.Sprint("v", i)
	}
	h.tables.set("t", table{entries: entries})
	c := h.dial()
	c.send(requests.String())
	c.want(replies.String())
	for _, b := range []byte(lookupA) {
		c.send(string(b))
	}
	c.want("status|1|value|||")
}

// TestServer_Sequence ensures that a scan continues by key: past deleted and inserted entries, on another
// connection of the same process, and to the end, where it stays.
func TestServer_Sequence(t *testing.T) {
	h := serve(t, proxy.Config{}, nil)
	h.tables.set("t", table{entries: map[string]string{"a": "1", "c": "3", "e": "5", "": "0"}})
	first, next := "request|sequence|table|raft:t|flags|0|function|0||", "request|sequence|table|raft:t|flags|0|function|1||"
	c := h.dial()
	c.send(next) // without a first: the beginning
	c.want("status|0|key||value|0||")
	c.send(next)
	c.want("status|0|key|a|value|1||")
	c.send("request|delete|table|raft:t|flags|0|key|a||request|update|table|raft:t|flags|0|key|b|value|2||")
	c.want("status|0||status|0||")
	c.Close()
	c = h.dial()
	for _, want := range []string{"status|0|key|b|value|2||", "status|0|key|c|value|3||", "status|0|key|e|value|5||",
		"status|1|key||value|||", "status|1|key||value|||"} {
		c.send(next)
		c.want(want)
	}
	c.send(first)
	c.want("status|0|key||value|0||")
}

// TestServer_ScanSparesFresh ensures that a client which deletes what its scan has given it deletes that, and not what
// another host has written since; and that an entry which it has written itself is deleted whatever it holds.
func TestServer_ScanSparesFresh(t *testing.T) {
	h := serve(t, proxy.Config{}, nil)
	first, next := "request|sequence|table|raft:t|flags|0|function|0||", "request|sequence|table|raft:t|flags|0|function|1||"
	h.tables.set("t", table{entries: map[string]string{"b": "old", "c": "old"}})
	scan := func(c *client) { // to b, so that a is what Postfix would delete behind itself
		h.tables.put("t", "a", "old")
		c.send(first + next)
		c.want("status|0|key|a|value|old||status|0|key|b|value|old||")
	}
	c := h.dial()
	remove, look := "request|delete|table|raft:t|flags|0|key|a||", "request|lookup|table|raft:t|flags|0|key|a||"
	scan(c)
	c.send(remove + look)
	c.want("status|0||status|1|value|||")

	scan(c)
	h.tables.put("t", "a", "fresh")
	c.send(remove + look)
	c.want("status|0||status|0|value|fresh||")

	scan(c)
	c.send("request|update|table|raft:t|flags|0|key|a|value|own||")
	c.want("status|0||")
	h.tables.put("t", "a", "fresh")
	c.send(remove + look)
	c.want("status|0||status|1|value|||")

	// The last entry, behind which there is only the cleaner's own note, which it passes over.
	h.tables.put("t", "x", "old")
	h.tables.put("t", "y", "note")
	c.send(first + next + next + next + next)
	c.want("status|0|key|b|value|old||status|0|key|c|value|old||status|0|key|x|value|old||status|0|key|y|value|note||" +
		"status|1|key||value|||")
	h.tables.put("t", "x", "fresh")
	c.send("request|delete|table|raft:t|flags|0|key|x||request|lookup|table|raft:t|flags|0|key|x||")
	c.want("status|0||status|0|value|fresh||")
}

// TestServer_Garbage ensures that nothing a client sends harms another client or is answered wrongly.
func TestServer_Garbage(t *testing.T) {
	h := serve(t, proxy.Config{}, nil)
	h.tables.set("t", table{entries: map[string]string{"a": "1"}})
	good := h.dial()
	check := func() {
		t.Helper()
		good.send(lookupA)
		good.want("status|0|value|1||")
	}
	c := h.dial()
	c.send("|") // an empty list
	c.send("hello|world||")
	c.send("request|frobnicate|more|stuff||")
	c.want("status|3||")
	c.send("request|lookup|table|raft:t|flags|-1|key|a||request|lookup|table|raft:t|flags|0|key|a|extra|x||")
	c.want("status|3|value|||status|0|value|1||")
	c.send(strings.Repeat("n|v|", 10000) + "|")
	c.send(lookupA)
	c.want("status|0|value|1||")
	check()

	// A request that is too long gets its reply, with the flags of the client, and the connection continues.
	long := strings.Repeat("x", proxy.MaxList)
	fits := long[len(lookupA)-1:]
	for _, tc := range []struct{ request, reply string }{
		{"request|lookup|table|raft:t|flags|0|key|" + fits + "||", "status|1|value|||"},
		{"request|lookup|table|raft:t|flags|0|key|" + fits + "x||", "status|2|value|||"},
		{"request|lookup|table|raft:t|flags|0|key|" + fits + "xx||", "status|2|value|||"},
		{"request|lookup|table|raft:t|instance_flags|64|flags|80|key|" + long + long + "||", "status|2|flags|80|value|||"},
		{"request|update|table|raft:t|flags|0|key|a|value|" + long + "||", "status|2||"},
		{"request|update|table|raft:t|flags|0|key|" + long + "|value|||", "status|2||"},
		{"request|open|table|regexp:{" + long + "}|instance_flags|64||", "status|0|flags|96||"},
		{"request|lookup|" + strings.Repeat("name||", 200_000) + "|", "status|3|value|||"},
	} {
		c.send(tc.request + lookupA)
		c.want(tc.reply + "status|0|value|1||")
	}
	before := used()
	for range 16 {
		c.send(long)
	}
	if after := used(); after > before+4<<20 {
		t.Errorf("an endless request takes %d bytes", after-before)
	}
	check()
}

// TestServer_MostClients ensures that a client finds a place when there are too many, in that of the one that has been idle
// for longest, and not in that of one that waits for its answer.
func TestServer_MostClients(t *testing.T) {
	t.Parallel()
	h := serve(t, proxy.Config{MaxClients: 10}, nil)
	blockedCh := make(chan struct{})
	unblockCh := make(chan struct{})
	unblock := sync.OnceFunc(func() { close(unblockCh) })
	defer unblock()
	block := func() {
		close(blockedCh)
		<-unblockCh
	}
	h.tables.set("t", table{entries: map[string]string{"a": "1"}})
	h.tables.set("slow", table{entries: map[string]string{}, onUpdate: block})
	busy := h.dial()
	busy.send("request|update|table|raft:slow|flags|0|key|a|value|1||")
	<-blockedCh
	var idle []*client
	for range 20 {
		c := h.dial()
		c.send(lookupA)
		c.want("status|0|value|1||")
		idle = append(idle, c)
		time.Sleep(20 * time.Millisecond) // so that it has been idle for longer than the next one
	}
	unblock()
	busy.want("status|0||")
	for _, c := range idle[:11] {
		c.closed()
	}
	for _, c := range idle[11:] {
		c.send(lookupA)
		c.want("status|0|value|1||")
	}
}

// TestServer_DeafClients ensures that a client finds a place in that of one that asks much and takes no more than the first
// reply.
func TestServer_DeafClients(t *testing.T) {
	h := serve(t, proxy.Config{MaxClients: 3}, nil)
	h.tables.set("t", table{always: strings.Repeat("v", 200_000)})
	for range 4 {
		c := h.dial()
		c.send(strings.Repeat(lookupA, 50))
		c.want("status|0|value|v") // and no more
	}
}

// TestServer_MostMemory ensures that clients that send half a request, or take no replies, do not take memory without
// measure, and that others are answered.
func TestServer_MostMemory(t *testing.T) {
	h := serve(t, proxy.Config{MaxMemory: 4 << 20}, nil)
	h.tables.set("t", table{entries: map[string]string{"a": "1", "long": strings.Repeat("v", 200_000)}})
	good := h.dial()
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	half := []byte("request\x00lookup\x00table\x00" + strings.Repeat("x", 900_000))
	deaf := []byte(strings.Repeat(strings.ReplaceAll("request|lookup|table|raft:t|flags|0|key|long||", "|", "\x00"), 1000))
	var sending sync.WaitGroup
	for range 100 {
		for _, text := range [][]byte{half, deaf} {
			conn := h.dialRaw()
			sending.Go(func() {
				conn.SetWriteDeadline(time.Now().Add(200 * time.Millisecond)) // those that are not read for want of memory wait
				conn.Write(text)
			})
		}
	}
	sending.Wait()
	for range 10 {
		good.send(lookupA)
		good.want("status|0|value|1||")
	}
	for deadline := time.Now().Add(testkit.Patience); ; { // until the last of them are dismissed
		runtime.GC()
		runtime.ReadMemStats(&after)
		grown := int64(after.HeapAlloc) - int64(before.HeapAlloc)
		if grown < 6<<20 {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%d KB are taken, with a limit of 4 MiB", grown>>10)
		}
	}
}

// TestServer_Instances ensures that each of two Postfix instances is told of a table that it does not approve.
func TestServer_Instances(t *testing.T) {
	told := make(chan string, 10)
	h := serve(t, proxy.Config{}, nil)
	for _, instance := range []string{"/etc/postfix", "/etc/postfix-out"} {
		path := filepath.Join(t.TempDir(), "s")
		ln, err := net.Listen("unix", path)
		if err != nil {
			t.Fatal(err)
		}
		svc := &proxy.Service{Name: "proxymap", Instance: instance, Warn: func(string) { told <- instance }}
		var serving sync.WaitGroup
		serving.Go(func() { h.server.Serve(t.Context(), ln, svc) })
		t.Cleanup(serving.Wait)
		c := (&harness{t: t, path: path, svc: svc}).dial()
		for range 3 {
			c.send("request|open|table|raft:t|flags|0||")
			c.want("status|4|flags|0||")
		}
		if len(told) != 1 || <-told != instance {
			t.Errorf("%s was not told once", instance)
		}
	}
}

// TestServer_NoTable ensures that the operator is told how to make a table that is not there.
func TestServer_NoTable(t *testing.T) {
	told := make(chan string, 1)
	h := serve(t, proxy.Config{}, func(svc *proxy.Service) {
		svc.Write, svc.Warn = false, func(text string) { told <- text }
	})
	c := h.dial()
	c.send(lookupA)
	c.want("status|2|value|||")
	if text := <-told; !strings.HasSuffix(text, "; postraft status shows how to create or restore it") {
		t.Error(text)
	}
}

// TestServer_RefreshApproval ensures that a table that is not approved gets no answer while the list is read again.
func TestServer_RefreshApproval(t *testing.T) {
	renewed := false
	h := serve(t, proxy.Config{}, func(svc *proxy.Service) {
		svc.Approve(proxy.ParseApproval("proxy:raft:other"))
		svc.RefreshApproval = func() bool { renewed = !renewed; return renewed }
	})
	c := h.dial()
	c.send("request|open|table|raft:t|flags|0||")
	c.closed()
	c = h.dial()
	c.send("request|open|table|raft:t|flags|0||")
	c.want("status|4|flags|0||")
}

// TestServer_AllUnavailable ensures that while all tables fail, every table is there and none has an answer.
func TestServer_AllUnavailable(t *testing.T) {
	h := serve(t, proxy.Config{}, func(svc *proxy.Service) {
		svc.Approve(proxy.ParseApproval("proxy:raft:t proxy:cidr:/x"))
		svc.Passthrough = passthroughFunc(func(context.Context) (string, error) { return "", dict.ErrRetry })
	})
	h.tables.set("t", table{err: dict.ErrRetry})
	c := h.dial()
	c.send("request|open|table|raft:t|flags|0||request|open|table|proxy:cidr:/x|flags|0||" + lookupA)
	c.want("status|0|flags|16||status|0|flags|32||status|2|value|||")
	c.send("request|update|table|raft:t|flags|0|key|a|value|1||request|sequence|table|raft:t|flags|0|function|0||")
	c.want("status|2||status|2|key||value|||")
}

// TestServer_IdleConnections ensures that 500 idle connections cost little and stay.
func TestServer_IdleConnections(t *testing.T) {
	h := serve(t, proxy.Config{}, nil)
	h.tables.set("t", table{entries: map[string]string{"a": "1"}})
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	var idle []*client
	for range 500 {
		c := h.dial()
		c.send(lookupA)
		c.want("status|0|value|1||")
		c.buf = nil
		idle = append(idle, c)
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	each := (int64(after.HeapAlloc+after.StackInuse) - int64(before.HeapAlloc+before.StackInuse)) / 500
	t.Logf("%d bytes for each idle connection, both ends", each)
	if each > 40<<10 {
		t.Errorf("%d bytes for each idle connection", each)
	}
	for _, c := range idle {
		c.send(lookupA)
		c.want("status|0|value|1||")
	}
}

// TestServer_TableDropped ensures that an update makes a table again that was dropped after it was opened, and that what
// fails otherwise is RETRY, be it known at once or later.
func TestServer_TableDropped(t *testing.T) {
	h := serve(t, proxy.Config{}, nil)
	h.tables.set("t", table{entries: map[string]string{}})
	c := h.dial()
	c.open("raft:t")
	for range 20 {
		h.tables.fail("t", nil)
		c.send("request|update|table|raft:t|flags|0|key|a|value|1||")
		c.want("status|0||")
		c.send(lookupA)
		c.want("status|0|value|1||")
		h.tables.fail("t", dict.ErrUnknownOutcome)
		c.send("request|update|table|raft:t|flags|0|key|a|value|2||")
		c.want("status|2||")
	}
}

// TestServer_WriteDeadline ensures that a write that nobody answers is RETRY, and that it gets the shorter one of the server's and
// the table's deadline. A table that is dropped meanwhile, and has to be created first, keeps the deadline that it had.
func TestServer_WriteDeadline(t *testing.T) {
	const short = 100 * time.Millisecond
	for name, test := range map[string]struct {
		server time.Duration
		table  table
	}{
		"server":  {server: short, table: table{within: time.Hour}},
		"table":   {server: time.Hour, table: table{within: short}},
		"dropped": {server: time.Hour, table: table{within: short, vanish: true}},
	} {
		t.Run(name, func(t *testing.T) {
			h := serve(t, proxy.Config{WriteTimeout: test.server}, nil)
			allowed := make(chan time.Duration, 1)
			test.table.entries = map[string]string{}
			test.table.block = true
			test.table.allowed = allowed
			h.tables.set("t", test.table)
			c := h.dial()
			c.open("raft:t")
			began := time.Now()
			c.send("request|update|table|raft:t|flags|0|key|a|value|1||")
			c.want("status|2||")
			if got, took := <-allowed, time.Since(began); got > short || took < short {
				t.Errorf("the write had %v left, and was answered after %v; want %v", got, took, short)
			}
		})
	}
}

// TestServer_WriteBlocksNobody ensures that while one write waits, and other clients have sent half a request, opens, lookups and
// writes of other connections are answered.
func TestServer_WriteBlocksNobody(t *testing.T) {
	h := serve(t, proxy.Config{WriteTimeout: time.Hour}, nil)
	g := newGate(t)
	h.tables.set("slow", table{entries: map[string]string{"k": "1"}, onUpdate: g.wait})
	h.tables.set("fine", table{entries: map[string]string{}})
	for range 2 * runtime.GOMAXPROCS(0) {
		h.dial().send("request|upd")
	}
	h.dial().send("request|update|table|raft:slow|flags|0|key|a|value|1||")
	<-g.arrived

	other := h.dial()
	other.open("raft:slow")
	other.send("request|lookup|table|raft:slow|flags|0|key|k||")
	other.want("status|0|value|1||")
	other.send("request|update|table|raft:fine|flags|0|key|k|value|v||")
	other.want("status|0||")
}

// TestServer_Stops ensures that a server that is told to stop answers the request at hand and closes idle
// connections.
func TestServer_Stops(t *testing.T) {
	set := newTables()
	blocked := make(chan struct{}, 1)
	set.set("t", table{entries: map[string]string{}, block: true, blocked: blocked})
	s := proxy.New(proxy.Config{Tables: set, WriteTimeout: 300 * time.Millisecond})
	svc := &proxy.Service{Name: "proxywrite", Write: true}
	svc.Approve(proxy.ApproveAllRaft())
	path := filepath.Join(t.TempDir(), "s")
	ln, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var ended sync.WaitGroup
	ended.Go(func() { s.Serve(ctx, ln, svc) })
	h := &harness{t: t, path: path, svc: svc}
	idle, busy := h.dial(), h.dial()
	idle.open("raft:t")
	busy.open("raft:t")
	busy.send("request|update|table|raft:t|flags|0|key|a|value|1||")
	<-blocked
	cancel()
	busy.want("status|2||")
	busy.closed()
	idle.closed()
	ended.Wait()
}

// stock is a stock proxymap service that answers every request with one reply.
func stock(t *testing.T, reply string) (path string, closeAll func()) {
	path = filepath.Join(t.TempDir(), "stock")
	ln, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	var conns []net.Conn
	go func() {
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			mu.Lock()
			conns = append(conns, c)
			mu.Unlock()
			go func() {
				c.Write([]byte("protocol\x00proxymap_protocol\x00\x00"))
				b := make([]byte, 4096)
				for {
					if _, err := c.Read(b); err != nil {
						return
					}
					c.Write([]byte(strings.ReplaceAll(reply, "|", "\x00")))
				}
			}()
		}
	}()
	closeAll = func() {
		mu.Lock()
		defer mu.Unlock()
		for _, c := range conns {
			c.Close()
		}
		conns = nil
	}
	t.Cleanup(func() { ln.Close(); closeAll() })
	return path, closeAll
}

// TestServer_Passthrough ensures that approved local tables are answered by the stock service, over
// connections that may have gone stale, and are RETRY when it is down.
func TestServer_Passthrough(t *testing.T) {
	path, closeAll := stock(t, "status|0|value|local||")
	var away, gone atomic.Bool
	h := serve(t, proxy.Config{}, func(svc *proxy.Service) {
		svc.Approve(proxy.ParseApproval("proxy:unix:passwd.byname, proxy:cidr:/etc/c, proxy:raft:t"))
		svc.Passthrough = &proxy.Stock{Announce: true, Dial: func(ctx context.Context) (net.Conn, error) {
			if gone.Load() {
				return nil, master.ErrGone
			}
			if away.Load() {
				return nil, errors.New("the stock service is away")
			}
			return (&net.Dialer{}).DialContext(ctx, "unix", path)
		}}
	})
	h.tables.set("t", table{entries: map[string]string{"a": "1"}})
	c := h.dial()
	ask := "request|lookup|table|unix:passwd.byname|flags|0|key|root||"
	c.send(ask + lookupA + ask)
	c.want("status|0|value|local||status|0|value|1||status|0|value|local||")
	closeAll()
	c.send(ask)
	c.want("status|0|value|local||")
	closeAll()
	away.Store(true)
	c.send(ask)
	c.want("status|2|value|||")
	c.send("request|open|table|unix:passwd.byname|flags|0||request|open|table|cidr:/etc/c|flags|0||")
	c.want("status|0|flags|16||status|0|flags|32||")
	gone.Store(true) // with the front end: the next one knows the way
	c.send(ask)
	c.closed()
}

type syncBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (s *syncBuffer) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(b)
}

func (s *syncBuffer) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}

// TestServer_LongKeys ensures that a connection keeps no memory of long keys.
func TestServer_LongKeys(t *testing.T) {
	h := serve(t, proxy.Config{}, nil)
	h.tables.set("t", table{entries: map[string]string{}})
	before := used()
	request := fmt.Sprintf("request|lookup|table|raft:t|flags|%d|key|%s||", dict.FoldFix, strings.Repeat("K", 500_000))
	for range 20 {
		c := h.dial()
		c.send(request)
		c.want("status|1|value|||")
	}
	if after := used(); after > before+5<<20 {
		t.Errorf("%d MB are kept of 20 keys of half a megabyte", (after-before)>>20)
	}
}

// TestServer_LongValues ensures that scans keep no memory of long values.
func TestServer_LongValues(t *testing.T) {
	h := serve(t, proxy.Config{}, nil)
	for n := range 50 {
		h.tables.set(fmt.Sprint("t", n), table{entries: map[string]string{"a": strings.Repeat("v", 200_000)}})
	}
	before := used()
	c := h.dial()
	for n := range 50 {
		c.send(fmt.Sprintf("request|sequence|table|raft:t%d|flags|0|function|0||", n))
		c.read(len("status|0|key|a|value|||") + 200_000)
	}
	c.buf = nil
	if after := used(); after > before+2<<20 {
		t.Errorf("%d MB are kept of 50 values of 200 KB", (after-before)>>20)
	}
}

// used returns how much memory is in use.
func used() uint64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// TestServer_LongNames ensures that names without measure of tables that are not served are answered, and neither kept nor
// logged.
func TestServer_LongNames(t *testing.T) {
	var log syncBuffer
	h := serve(t, proxy.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(svc *proxy.Service) {})
	c := h.dial()
	for _, name := range []string{"hash:" + strings.Repeat("x", 500_000), strings.Repeat("y", 500_000),
		"raft:" + strings.Repeat("z", 500_000)} {
		for range 2 {
			c.send("request|lookup|table|" + name + "|flags|0|key|k||")
			if list := c.list(); !strings.HasPrefix(list, "status|") || strings.HasPrefix(list, "status|1|") {
				t.Errorf("%.10s: answered %.60q", name, list)
			}
		}
	}
	before := used()
	for n := range 1000 {
		for _, name := range []string{fmt.Sprintf("hash:%04000d", n), fmt.Sprintf("%04000d", n),
			strings.Repeat("proxy:", 700+n) + "raft:t"} {
			c.send("request|lookup|table|" + name + "|flags|0|key|k||")
			c.list()
		}
	}
	if after := used(); after > before+2<<20 {
		t.Errorf("%d MB are kept of 3000 long names", (after-before)>>20)
	}
	for _, line := range strings.Split(log.String(), "\n") {
		if len(line) > 2000 {
			t.Errorf("a line of %d bytes: %.200s", len(line), line)
		}
	}
}

// TestServer_PatternsRemembered ensures that an open says which tables are pattern tables, also without an agent and before the
// agent has the tables again.
func TestServer_PatternsRemembered(t *testing.T) {
	cfg := proxy.Config{PatternsFile: filepath.Join(t.TempDir(), "patterns")}
	opened := func(h *harness, flags string) {
		t.Helper()
		c := h.dial()
		c.send("request|open|table|raft:t|flags|0||")
		c.want("status|0|flags|" + flags + "||")
	}
	awaitFile := func(want string) {
		t.Helper()
		testkit.Eventually(t, "the saved types", func() error {
			if got, err := os.ReadFile(cfg.PatternsFile); string(got) != want {
				return fmt.Errorf("the file has %q, %v", got, err)
			}
			return nil
		})
	}
	frontEnd := func() *harness {
		h := serve(t, proxy.Config{PatternsFile: cfg.PatternsFile, PatternsReadOnly: true}, nil)
		h.tables.set("t", table{err: dict.ErrRetry})
		return h
	}
	agent := serve(t, cfg, nil)
	agent.tables.set("t", table{kind: dict.Pattern, entries: map[string]string{}})
	opened(frontEnd(), "16")
	opened(agent, "32")
	awaitFile(`["raft:t"]`)
	opened(frontEnd(), "32")
	again := serve(t, cfg, nil)
	again.tables.set("t", table{err: dict.ErrRetry})
	opened(again, "32")
	again.tables.set("t", table{entries: map[string]string{}})
	opened(again, "16")
	awaitFile(`[]`)
	opened(frontEnd(), "16")
}

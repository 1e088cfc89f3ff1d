package proxy_test

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"postraft/dict"
	"postraft/proxy"
	"postraft/proxy/proxystats"
)

// text shows counts without what depends on time.
func text(c proxystats.Counts) string {
	var b strings.Builder
	for _, s := range c.Services {
		fmt.Fprintf(&b, "%s open %d of %d, malformed %d, passed %d, not %d\n", s.Name, s.Open, s.Connections, s.Malformed,
			s.Passed, s.NotPassed)
		for _, t := range s.Tables {
			fmt.Fprintf(&b, "  %q lookups %v updates %v deletes %v sequences %v denied %d\n", t.Name, t.Lookups, t.Updates,
				t.Deletes, t.Sequences, t.Denied)
		}
	}
	return b.String()
}

// TestCounts_PerTable ensures that each request is counted once, under the name of its table where the operator
// has named it or it exists, while its connection is open and after that.
func TestCounts_PerTable(t *testing.T) {
	h := serve(t, proxy.Config{}, func(s *proxy.Service) {
		s.Approve(proxy.ParseApproval("proxy:raft:t proxy:raft:none proxy:raft:down proxy:hash:/x"))
	})
	h.tables.set("t", table{entries: map[string]string{"a": "1"}})
	h.tables.set("down", table{entries: map[string]string{}, err: dict.ErrRetry})
	h.tables.set("secret", table{entries: map[string]string{}})
	c := h.dial()
	for _, request := range []string{
		"lookup|table|raft:t|flags|0|key|a", "lookup|table|proxy:raft:t|flags|0|key|b", "lookup|table|raft:none|flags|0|key|a",
		"lookup|table|raft:down|flags|0|key|a",
		"update|table|raft:t|flags|0|key|c|value|1", "delete|table|raft:t|flags|0|key|c", "delete|table|raft:t|flags|0|key|c",
		"update|table|raft:down|flags|0|key|c|value|1",
		"sequence|table|raft:t|flags|0|function|0", "sequence|table|raft:t|flags|0|function|1", "open|table|raft:t|flags|0",
		"lookup|table|raft:secret|flags|0|key|a", "lookup|table|raft:invented|flags|0|key|a",
		"lookup|table|hash:/x|flags|0|key|a", "open|table|hash:/y|flags|0",
		"frob|table|raft:t", "lookup|table|raft:t",
	} {
		c.send("request|" + request + "||")
		c.list()
	}
	want := strings.TrimPrefix(`
proxywrite open OPEN of 1, malformed 2, passed 0, not 0
  "" lookups {0 0 0 0} updates {0 0 0 0} deletes {0 0 0 0} sequences {0 0 0 0} denied 3
  "down" lookups {0 0 1 0} updates {0 0 1 0} deletes {0 0 0 0} sequences {0 0 0 0} denied 0
  "none" lookups {0 0 1 0} updates {0 0 0 0} deletes {0 0 0 0} sequences {0 0 0 0} denied 0
  "secret" lookups {0 0 0 0} updates {0 0 0 0} deletes {0 0 0 0} sequences {0 0 0 0} denied 1
  "t" lookups {1 1 0 0} updates {1 0 0 0} deletes {1 1 0 0} sequences {1 1 0 0} denied 0
`, "\n")
	if got := h.server.LookupsByInstance(); len(got) != 1 || got[""] != 7 {
		t.Errorf("the lookups by instance are %v, want all 7 that are well-formed", got)
	}
	counts := h.server.Counts()
	if got := text(counts); got != strings.ReplaceAll(want, "OPEN", "1") {
		t.Errorf("open: got\n%swant\n%s", got, want)
	}
	if n, w := counts.Lookup.Count, counts.Write.Count; n != 4 || w != 4 {
		t.Errorf("%d lookups and %d writes were timed, want 4 and 4", n, w)
	}
	c.Close()
	for counts = h.server.Counts(); counts.Services[0].Open > 0; counts = h.server.Counts() {
		runtime.Gosched()
	}
	if got := text(counts); got != strings.ReplaceAll(want, "OPEN", "0") {
		t.Errorf("ended: got\n%swant\n%s", got, want)
	}
}

// TestCounts_NamesAreBounded ensures that clients who invent tables make only so many counters where every raft table is
// approved, and none where they may not ask.
func TestCounts_NamesAreBounded(t *testing.T) {
	h := serve(t, proxy.Config{}, nil)
	ask := func() (names int, retries, denied uint64) {
		c := h.dial()
		for i := range 1500 {
			c.send(fmt.Sprintf("request|lookup|table|raft:t%d|flags|0|key|a||", i))
			c.list()
		}
		tables := h.server.Counts().Services[0].Tables
		for _, tc := range tables {
			retries, denied = retries+tc.Lookups.Retry, denied+tc.Denied
		}
		return len(tables), retries, denied
	}
	if names, retries, _ := ask(); names > 1025 || names < 1000 || retries != 1500 {
		t.Errorf("%d tables are named, %d lookups counted", names, retries)
	}
	h = serve(t, proxy.Config{}, func(s *proxy.Service) { s.Approve(proxy.ParseApproval("proxy:raft:other")) })
	if names, _, denied := ask(); names != 1 || denied != 1500 {
		t.Errorf("%d tables that are not approved are named, %d requests counted", names, denied)
	}
}

// TestCounts_Asked ensures that a table has the time of the last request for it, also if the table does not exist and if a
// client only opens it, and that a denied request does not count.
func TestCounts_Asked(t *testing.T) {
	h := serve(t, proxy.Config{}, func(s *proxy.Service) {
		s.Write = false
		s.Approve(proxy.ParseApproval("proxy:raft:opened proxy:raft:missing"))
	})
	h.tables.set("opened", table{entries: map[string]string{}})
	h.tables.set("secret", table{entries: map[string]string{}})
	c, began := h.dial(), time.Now()
	c.open("raft:opened")
	for _, name := range []string{"missing", "secret"} {
		c.send("request|lookup|table|raft:" + name + "|flags|0|key|a||")
		c.list()
	}
	for _, tc := range h.server.Counts().Services[0].Tables {
		if asked := !tc.Asked.Before(began) && !tc.Asked.After(time.Now()); asked != (tc.Name != "secret") {
			t.Errorf("table %s was asked for at %v", tc.Name, tc.Asked)
		}
	}
}

// TestCounts_Denials ensures that each table which a client cannot open is listed with the reason, until the service opens it, and
// that clients cannot make the list grow without limit.
func TestCounts_Denials(t *testing.T) {
	h := serve(t, proxy.Config{}, func(s *proxy.Service) {
		s.Write = false
		s.Approve(proxy.ParseApproval("proxy:raft:t proxy:hash:/x"))
	})
	c := h.dial()
	open := func(tables ...string) (reasons []string) {
		for _, name := range tables {
			c.send("request|open|table|" + name + "|flags|0||")
			c.list()
		}
		for _, denial := range h.server.Counts().Denials {
			reasons = append(reasons, denial.Reason)
		}
		return reasons
	}

	reasons := open("raft:t", "raft:late", "hash:/x", "raft:a/b", "raft:late")
	for _, want := range []string{"list proxy:raft:late in main.cf:proxy_read_maps", "no passthrough", "invalid name"} {
		if len(reasons) != 3 || !strings.Contains(fmt.Sprint(reasons), want) {
			t.Errorf("want three denials, one with %q: %q", want, reasons)
		}
	}
	h.svc.Approve(proxy.ParseApproval("proxy:raft:late"))
	if reasons := open("raft:late"); len(reasons) != 2 || strings.Contains(fmt.Sprint(reasons), "raft:late") {
		t.Errorf("after the approval: %q", reasons)
	}
	for i := range 100 {
		reasons = open(fmt.Sprint("raft:t", i))
	}
	if len(reasons) > 20 || !strings.Contains(fmt.Sprint(reasons), "raft:t99") {
		t.Errorf("after 100 more tables: %q", reasons)
	}
}

// TestCounts_WhileServing ensures that nothing is lost or counted twice while connections come, work and go and
// somebody keeps looking, and that no count ever falls.
func TestCounts_WhileServing(t *testing.T) {
	h := serve(t, proxy.Config{}, nil)
	h.tables.set("t", table{entries: map[string]string{"a": "1"}})
	const clients, rounds, lookups = 4, 5, 20
	var asking, looking sync.WaitGroup
	done := make(chan struct{})
	looking.Go(func() {
		var last, lastTimed uint64
		for {
			counts := h.server.Counts()
			timed := counts.Lookup.Count
			for _, s := range counts.Services {
				for _, tc := range s.Tables {
					if n := tc.Lookups.OK; n < last {
						t.Errorf("%d lookups after %d", n, last)
					} else {
						last = n
					}
				}
			}
			if timed < lastTimed {
				t.Errorf("%d timed after %d", timed, lastTimed)
			}
			lastTimed = timed
			select {
			case <-done:
				return
			default:
				runtime.Gosched()
			}
		}
	})
	for range clients {
		asking.Go(func() {
			for range rounds {
				c := h.dial()
				for range lookups {
					c.send("request|lookup|table|raft:t|flags|0|key|a||")
					c.want("status|0|value|1||")
				}
				c.Close()
			}
		})
	}
	asking.Wait()
	close(done)
	looking.Wait()
	counts := h.server.Counts()
	if n := counts.Services[0].Tables[0].Lookups.OK; n != clients*rounds*lookups ||
		counts.Lookup.Count != clients*rounds*lookups || counts.Services[0].Connections != clients*rounds {
		t.Errorf("%d lookups, want %d: %s", n, clients*rounds*lookups, text(counts))
	}
}

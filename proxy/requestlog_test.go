package proxy_test

import (
	"strings"
	"testing"

	"postraft/proxy"
)

// A requestLog collects the lines of a service. The server logs a request before it sends the reply, so a test need not wait for them.
type requestLog chan string

func newRequestLog() requestLog {
	return make(requestLog, 100)
}

func (l requestLog) add(line string) {
	l <- line
}

// want fails the test unless exactly this line has been logged since the previous call.
func (l requestLog) want(t *testing.T, want string) {
	t.Helper()
	var got []string
	for len(l) > 0 {
		got = append(got, <-l)
	}
	if len(got) != 1 || got[0] != want {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

// TestRequestLog_Lines ensures that each request gets one line with its table, key and status, and without its value.
func TestRequestLog_Lines(t *testing.T) {
	log := newRequestLog()
	h := serve(t, proxy.Config{}, func(svc *proxy.Service) { svc.LogRequest = log.add })
	h.tables.set("t", table{entries: map[string]string{"a": "secret"}})
	c := h.dial()
	lookup := func(key string) string { return "request|lookup|table|raft:t|flags|0|key|" + key + "||" }
	longest := strings.Repeat("x", 255)

	for _, test := range []struct{ request, want string }{
		{"request|open|table|raft:t|flags|0||", `open table=raft:t status=OK`},
		{lookup("a"), `lookup table=raft:t key="a" status=OK`},
		{lookup("Jürgen@b.test"), `lookup table=raft:t key="Jürgen@b.test" status=NOKEY`},
		{"request|sequence|table|raft:t|flags|0|function|0||", `sequence table=raft:t key="a" status=OK`},
		{"request|sequence|table|raft:t|flags|0|function|1||", `sequence table=raft:t status=NOKEY`},
		{"request|update|table|raft:t|flags|0|key|b|value|secret||", `update table=raft:t key="b" status=OK`},
		{"request|delete|table|raft:t|flags|0|key|b||", `delete table=raft:t key="b" status=OK`},
		{"request|lookup|table|raft:missing|flags|0|key|a||", `lookup table=raft:missing key="a" status=RETRY`},
		{"request|lookup|table|hash:/other|flags|0|key|a||", `lookup table=hash:/other key="a" status=DENY`},
		{"request|update|table|raft:t|flags|0|value|secret||", `update table=raft:t key="" status=BAD`},
		{"request|other||", `unknown table= status=BAD`},
		{lookup("a\r\n\x1b\xff\u2028\" status=OK"), `lookup table=raft:t key="a\r\n\x1b\xff\u2028\" status=OK" status=NOKEY`},
		{lookup(longest), `lookup table=raft:t key="` + longest + `" status=NOKEY`},
		{lookup(longest + "y"), `lookup table=raft:t key="` + longest + `"... status=NOKEY`},
		{lookup(strings.Repeat("x", proxy.MaxList)), `lookup table=raft:t key="` + longest + `"... status=RETRY`},
	} {
		c.send(test.request)
		c.list()
		log.want(t, test.want)
	}
}

// TestRequestLog_Forwarded ensures that a forwarded lookup is logged once, although the event loop resumes it after the stock service has
// replied.
func TestRequestLog_Forwarded(t *testing.T) {
	log := newRequestLog()
	c := serveWithStockAs(t, proxy.Config{}, echo, func(svc *proxy.Service) {
		svc.Approve(proxy.ParseApproval("proxy:mysql:aliases"))
		svc.LogRequest = log.add
	}).dial()
	for range 2 * warmUpLookups {
		c.send(lookupIn("aliases", "ann"))
		c.want(found("ann"))
		log.want(t, `lookup table=mysql:aliases key="ann" status=OK`)
	}
}

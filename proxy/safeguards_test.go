package proxy_test

import (
	"fmt"
	"testing"

	"postraft/dict"
	"postraft/proxy"
)

// TestApproval_NeverTokens ensures that no setting lets Postfix open the table of tokens.
func TestApproval_NeverTokens(t *testing.T) {
	const tokens = "raft:" + dict.TokenTable
	for name, approval := range map[string]*proxy.Approval{
		"all raft tables": proxy.ApproveAllRaft(),
		"by name":         proxy.ParseApproval("proxy:raft:t proxy:" + tokens),
	} {
		if approval.Allows(tokens) || !approval.Allows("raft:t") {
			t.Errorf("%s: the tokens are allowed, or another table is not", name)
		}
	}
}

// TestServer_ManyScans ensures that the limit on cursors ends the scan that has been idle longest, and no active one.
func TestServer_ManyScans(t *testing.T) {
	const maxCursors = 1024
	h := serve(t, proxy.Config{}, nil)
	c := h.dial()
	next := func(number int, wantKey string) {
		t.Helper()
		c.send(fmt.Sprintf("request|sequence|table|raft:t%d|flags|0|function|1||", number))
		c.want("status|0|key|" + wantKey + "|value|1||")
	}
	for number := range maxCursors + 1 {
		h.tables.set(fmt.Sprint("t", number), table{entries: map[string]string{"a": "1", "b": "1", "c": "1"}})
	}

	for number := range maxCursors {
		next(number, "a")
	}
	next(0, "b")
	next(maxCursors, "a")

	next(maxCursors, "b")
	next(0, "c")
	next(1, "a")
}

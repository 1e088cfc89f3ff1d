package proxy_test

// Package failover tests these rules on the simulated clock, where the event loop cannot run. Here the loop forwards the lookups.

import (
	"net"
	"testing"
	"time"

	"postraft/dict/fallback"
	"postraft/proxy"
)

// A refusedSite implements proxy.Config.Catalog. All its tables have one login, which the server has refused to their reader.
type refusedSite struct{ *migratedSite }

func (refusedSite) IsLoginRefused(string) bool                                 { return true }
func (refusedSite) IsDeletedDomain(string, []byte) bool                        { return false }
func (refusedSite) IsContradicted(fallback.Copy, []byte, fallback.Answer) bool { return false }

func (refusedSite) CompareAnswers(_ fallback.Copy, _ []byte, _, _ fallback.Answer, _ error) {}

// TestLoop_SignsOfWorkingServer ensures that a quick miss does not count as an answer of the server, and that a failure with a refused
// login is deferred, and keeps no other lookup from that server.
func TestLoop_SignsOfWorkingServer(t *testing.T) {
	site := &migratedSite{}
	config := site.config()
	config.Catalog = refusedSite{migratedSite: site}
	replies := map[string]string{"a.test": noKey, "fails@a.test": retry, "new@a.test": fromServer}
	h := serveWithStockAs(t, config, func(conn net.Conn, key string) { writeReply(conn, replies[key]) }, func(svc *proxy.Service) {
		svc.Write = false
		svc.Approve(migratedApproval())
	})
	c := h.dial()
	want := func(table, key, reply string) {
		t.Helper()
		c.send(raftLookup(table, key))
		c.want(reply)
	}
	for range warmUpLookups {
		want("boxes", warmUpKey, found(warmUpKey))
	}

	boxes := fallback.Copy{Table: "boxes", Server: "db"}
	before := h.server.UseOf(boxes).LastServerAnswer
	start := time.Now()
	want("boxes", "a.test", noKey)
	isQuick := time.Since(start) < time.Second // A slow miss does count.
	if after := h.server.UseOf(boxes).LastServerAnswer; before.IsZero() || isQuick && !after.Equal(before) {
		t.Errorf("the server's last answer was at %v before the miss, and at %v after it", before, after)
	}

	failing := h.dial()
	failing.send(raftLookup("aliases", "fails@a.test"))
	failing.want(retry)
	want("routes", "new@a.test", fromServer)
}

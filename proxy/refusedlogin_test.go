package proxy_test

// These tests cover the lookups that the event loop forwards to an SQL server. Package failover tests the same rules in detail, but on a
// simulated clock, where that loop cannot run.
//
// Postfix asks for raft tables that have replaced SQL tables, such as raft:boxes. Each lookup still goes to the SQL server first. That
// server is a fake with a fixed reply for each key, and it is known to refuse Postfix's login.

import (
	"net"
	"testing"
	"time"

	"postraft/dict/fallback"
	"postraft/proxy"
)

// The keys that the fake server knows.
const (
	bareDomain = "a.test"       // not found
	failingKey = "fails@a.test" // the lookup fails
	workingKey = "new@a.test"   // found
)

// A refusedSite implements proxy.Config.Catalog for tables whose login is refused. Its other methods report nothing unusual.
type refusedSite struct{ *migratedSite }

func (refusedSite) IsLoginRefused(string) bool                                 { return true }
func (refusedSite) IsDeletedDomain(string, []byte) bool                        { return false }
func (refusedSite) IsContradicted(fallback.Copy, []byte, fallback.Answer) bool { return false }

func (refusedSite) CompareAnswers(_ fallback.Copy, _ []byte, _, _ fallback.Answer, _ error) {}

// serveRefusedSite starts a server. It returns a client that has made enough lookups for the event loop to serve it.
func serveRefusedSite(t *testing.T) (*harness, *client) {
	site := &migratedSite{}
	config := site.config()
	config.Catalog = refusedSite{migratedSite: site}
	replies := map[string]string{bareDomain: noKey, failingKey: retry, workingKey: fromServer}
	sqlServer := func(conn net.Conn, key string) { writeReply(conn, replies[key]) }
	h := serveWithStockAs(t, config, sqlServer, func(svc *proxy.Service) {
		svc.Write = false
		svc.Approve(migratedApproval())
	})

	c := h.dial()
	for range warmUpLookups {
		c.send(raftLookup("boxes", warmUpKey))
		c.want(found(warmUpKey))
	}
	return h, c
}

// TestLoop_SignsOfWorkingServer ensures that a quick "not found" does not count as an answer of the server. Postfix gives that reply by
// itself if the query needs a whole address and the key is a bare domain, so it does not show that the login works.
func TestLoop_SignsOfWorkingServer(t *testing.T) {
	h, c := serveRefusedSite(t)
	boxes := fallback.Copy{RaftTable: "boxes", Server: "db"}
	before := h.server.UseOf(boxes).LastServerAnswer
	if before.IsZero() {
		t.Fatal("the keys that were found do not count as answers")
	}

	start := time.Now()
	c.send(raftLookup("boxes", bareDomain))
	c.want(noKey)
	isQuick := time.Since(start) < time.Second // A slower miss must have come from the server, and does count.
	if after := h.server.UseOf(boxes).LastServerAnswer; isQuick && !after.Equal(before) {
		t.Errorf("the server's last answer was at %v before the miss, and at %v after it", before, after)
	}
}

// TestLoop_RefusedLogin ensures that a failed lookup is deferred instead of being answered by the raft table, and that the next lookup
// still goes to the server.
func TestLoop_RefusedLogin(t *testing.T) {
	_, c := serveRefusedSite(t)
	c.send(raftLookup("boxes", failingKey))
	c.want(retry)
	c.send(raftLookup("boxes", workingKey))
	c.want(fromServer)
}

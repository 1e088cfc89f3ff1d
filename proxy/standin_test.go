package proxy_test

import (
	"testing"

	"postraft/dict/fallback"
	"postraft/proxy"
	"postraft/proxy/internal/failover"
)

// forEachStandIn runs a test for a migrated table and for a table with a fallback copy. Its function want checks the reply to a lookup.
func forEachStandIn(t *testing.T, wrap func(*recordedSite) failover.Catalog, test func(site *recordedSite, want func(key, reply string))) {
	for _, table := range []string{"raft:boxes", "mysql:users"} {
		t.Run(table, func(t *testing.T) {
			site := &recordedSite{}
			config := site.config()
			config.Catalog = wrap(site)
			stock := listenAsStock(t, site.serveStock)
			c := serve(t, config, func(svc *proxy.Service) {
				svc.Write = false
				svc.Passthrough = stock
				svc.Approve(site.approval())
			}).dial()
			test(site, func(key, reply string) {
				c.send("request|lookup|table|" + table + "|flags|16384|key|" + key + "||")
				if got := c.list(); got != reply {
					t.Errorf("%s: got %s, want %s", key, got, reply)
				}
			})
		})
	}
}

func unwrapped(site *recordedSite) failover.Catalog {
	return site
}

// TestStandIn_Contradicted ensures that an outage revives no answer that the server has replaced, and that all other keys are answered.
func TestStandIn_Contradicted(t *testing.T) {
	forEachStandIn(t, unwrapped, func(site *recordedSite, want func(key, reply string)) {
		want("ann@a.test", found("same"))
		want("nobody@a.test", noKey)
		want("Moved@a.test", found("new"))
		want("added@a.test", found("new"))
		want("gone@a.test", noKey)

		site.set(failing)
		want("ann@a.test", found("same"))
		want("nobody@a.test", noKey)
		want("moved@a.test", retry)
		want("Added@a.test", retry)
		want("gone@a.test", retry)
	})
}

// TestStandIn_MissBeforeEmptied ensures that a recipient who was looked up between the loss of all rows and the next sync gets mail again.
func TestStandIn_MissBeforeEmptied(t *testing.T) {
	forEachStandIn(t, unwrapped, func(site *recordedSite, want func(key, reply string)) {
		want("moved@a.test", found("new"))
		want("gone@a.test", noKey)

		site.set(emptied)
		want("moved@a.test", retry)
		want("gone@a.test", found("old"))
	})
}

// A siteWithDeletions says that a sync has just deleted every key but nobody@a.test, as if those were domains.
type siteWithDeletions struct{ *recordedSite }

func (siteWithDeletions) IsDeletedDomain(raftTable string, key []byte) bool {
	return (raftTable == "boxes" || raftTable == "users") && string(key) != "nobody@a.test"
}

// TestStandIn_DeletedDomain ensures that a deletion takes effect while the server answers, and that its key is deferred in an outage.
func TestStandIn_DeletedDomain(t *testing.T) {
	wrap := func(site *recordedSite) failover.Catalog { return siteWithDeletions{recordedSite: site} }
	forEachStandIn(t, wrap, func(site *recordedSite, want func(key, reply string)) {
		want("deleted@a.test", noKey)

		site.set(failing)
		want("deleted@a.test", retry)
		want("nobody@a.test", noKey)
		want("ann@a.test", found("same"))
	})
}

// A siteWithAuditor knows by itself that the server has another answer for moved@a.test.
type siteWithAuditor struct{ *recordedSite }

func (siteWithAuditor) IsContradicted(_ fallback.Copy, key []byte, _ fallback.Answer) bool {
	return string(key) == "moved@a.test"
}

// TestStandIn_ContradictedByCatalog ensures that an outage defers an outdated answer which Postfix has never looked up before.
func TestStandIn_ContradictedByCatalog(t *testing.T) {
	wrap := func(site *recordedSite) failover.Catalog { return siteWithAuditor{recordedSite: site} }
	forEachStandIn(t, wrap, func(site *recordedSite, want func(key, reply string)) {
		site.set(failing)
		want("ann@a.test", found("same"))
		want("nobody@a.test", noKey)
		want("Moved@a.test", retry)
	})
}

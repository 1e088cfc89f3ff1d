package failover

import (
	"testing"
	"testing/synctest"
	"time"

	"postraft/dict/stale"
	"postraft/proxy/internal/nonblock"
	"postraft/proxy/internal/wire"
)

func (r *testRelay) domainServers(mode nonblock.Mode) stale.DomainServers {
	return r.site.NewSession(r.service).DomainServers(r.t.Context(), &wire.Request{Op: wire.Lookup}, mode)
}

// TestDomainServers_ConfirmsAbsence ensures that only a server which works, and which lacks a key, confirms its absence.
func TestDomainServers_ConfirmsAbsence(t *testing.T) {
	for _, table := range []string{"boxes", "migrated"} {
		withRelay(t, func(r *testRelay) {
			want := func(when string, servers stale.DomainServers, table, key string, want bool) {
				if got := servers.ConfirmsAbsence(table, []byte(key)); got != want {
					t.Errorf("%s, %s: got %v, want %v", table, when, got, want)
				}
			}
			const absentKey = "nobody@a.test"
			servers := r.domainServers(nonblock.MayWait)
			want("an absent key", servers, table, absentKey, true)
			want("a present key", servers, table, knownKey, false)
			want("without a server", servers, "plain", absentKey, false)
			want("in the event loop", r.domainServers(nonblock.NoWait), table, absentKey, false)

			r.catalog.isEmptied = true
			want("in an emptied table", servers, table, absentKey, false)
			r.catalog.isEmptied = false
			r.database.isFailing.Store(true)
			want("in an outage", servers, table, absentKey, false)
		})
	}
}

// TestDomainServers_HasRecentFallbackMiss ensures that the miss of a stand-in counts for as long as smtpd(8) may remember it.
func TestDomainServers_HasRecentFallbackMiss(t *testing.T) {
	withRelay(t, func(r *testRelay) {
		servers := r.domainServers(nonblock.NoWait)
		r.database.isFailing.Store(true)
		r.want("boxes", "nobody@a.test", FromStandIn)
		synctest.Sleep(stale.NewDomainTime / 2)
		if !servers.HasRecentFallbackMiss("boxes") || servers.HasRecentFallbackMiss("aliases") {
			t.Error("the miss is not remembered for its table alone")
		}
		synctest.Sleep(stale.NewDomainTime)
		if servers.HasRecentFallbackMiss("boxes") {
			t.Error("the miss is never forgotten")
		}
	})
}

// TestDomainServers_NoticesRecovery ensures that the defer lookup finds a server working again, although no other lookup has tried it.
func TestDomainServers_NoticesRecovery(t *testing.T) {
	withRelay(t, func(r *testRelay) {
		const absentKey = "nobody@a.test"
		servers := r.domainServers(nonblock.MayWait)
		r.database.isFailing.Store(true)
		r.want("boxes", absentKey, FromStandIn)
		if servers.ConfirmsAbsence("boxes", []byte(absentKey)) {
			t.Error("a server that is down confirms an absence")
		}

		synctest.Wait()
		r.database.isFailing.Store(false)
		synctest.Sleep(2 * time.Second)
		if !servers.ConfirmsAbsence("boxes", []byte(absentKey)) {
			t.Error("the server is not tried again")
		}
	})
}

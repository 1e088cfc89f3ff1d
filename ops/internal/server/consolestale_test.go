package server

import (
	"sync/atomic"
	"testing"
	"time"

	"postraft/ops/api"
	"postraft/ops/internal/opstest"
	"postraft/ops/internal/relay/mta"
	"postraft/ops/internal/stale/staleness"
)

// TestConsole_StaleTable ensures that the pages name a stale table and the reason, only while it is stale, and only to those who may read it.
func TestConsole_StaleTable(t *testing.T) {
	t.Parallel()
	const reason = "its source fails"
	node := opstest.NewNode(t, nil)
	for _, table := range []string{"users", "other"} {
		opstest.Import(t, node, table, opstest.Pairs(anna, "OK"))
	}
	var stalls atomic.Pointer[[]api.StaleTable]
	stalls.Store(&[]api.StaleTable{{Table: "users", Reason: reason, Since: time.Now()}})
	guard := staleness.New(staleness.Config{
		Node:    node,
		Postfix: &mta.Host{},
		Stalls:  func() []api.StaleTable { return *stalls.Load() },
		Mirrors: func() map[string]string { return nil },
		Policy:  func() staleness.Policy { return staleness.Defer },
	})
	local, r := serveRemote(t, node, func(opts *serverOptions) {
		opts.Staleness = guard
		opts.Status = func() api.Status {
			var status api.Status
			guard.AddTo(&status)
			return status
		}
	})
	reader := r.as(local, api.Token{Name: "reader"})
	stranger := r.as(local, api.Token{Name: "stranger", Tables: []string{"other"}})

	pages := []string{"/tables/users", "/tables/users/entry?key=" + anna, "/relays"}
	for _, page := range pages {
		reader.shows(true, reason, page)
		stranger.shows(false, reason, page)
	}
	reader.shows(false, reason, "/tables/other")

	stalls.Store(new([]api.StaleTable))
	for _, page := range pages {
		reader.shows(false, reason, page)
	}
}

package server

import (
	"sync/atomic"
	"testing"
	"time"

	"postraft/ops/adopt/adopted"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/relays/mta"
	"postraft/ops/staleness"
)

// TestConsole_StaleTable ensures that the pages name a stale table and the reason, only while it is stale, and only to those who may read it.
func TestConsole_StaleTable(t *testing.T) {
	simulate(t, testConsoleStaleTable)
}

func testConsoleStaleTable(t *testing.T) {
	const reason = "its source fails"
	node := opstest.NewNode(t, nil)
	for _, table := range []string{"users", "other"} {
		opstest.Import(t, node, table, opstest.Pairs(anna, "OK"))
	}
	var staleImports atomic.Pointer[[]api.StaleTable]
	staleImports.Store(&[]api.StaleTable{{Table: "users", Reason: reason, Since: time.Now()}})
	guard := staleness.New(staleness.Config{
		Node:         node,
		Postfix:      &mta.Host{},
		StaleImports: func() []api.StaleTable { return *staleImports.Load() },
		Mirrors:      func() map[string]string { return nil },
		Policy:       func() staleness.Policy { return staleness.Defer },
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

	staleImports.Store(new([]api.StaleTable))
	for _, page := range pages {
		reader.shows(false, reason, page)
	}
}

// TestConsole_Verdict ensures that the overview opens with the verdict, without the tables and fallback copies that a token may not see.
func TestConsole_Verdict(t *testing.T) {
	simulate(t, testConsoleVerdict)
}

func testConsoleVerdict(t *testing.T) {
	local, r := serveRemote(t, opstest.NewNode(t, nil), func(opts *serverOptions) {
		opts.Status = func() api.Status {
			var status api.Status
			status.Ready = true
			status.Fallbacks = []api.FallbackState{{Table: "mysql:/boxes.cf", Copy: "fallback.boxes"}}
			status.AddWarning(api.Warning{Kind: api.WarnMissingTable, Table: "payroll", Text: "table payroll does not exist"})
			status.AddWarning(api.Warning{Kind: api.WarnTask, Table: "fallback.boxes", Text: "table fallback.boxes is not synchronized"})
			status.AddWarning(api.Warning{Kind: api.WarnTask, Setting: "mirror", Text: "a file is out of sync with table payroll"})
			status.AddWarning(api.Warning{Kind: api.WarnUnreachable, Nodes: []string{"mx2"}})
			return status
		}
	})
	reader := r.as(local, api.Token{Name: "reader"})
	reader.shows(true, "4 problems: mail is at risk", "/")
	reader.shows(true, "payroll does not exist", "/")
	reader.shows(true, "payroll does not exist", "/problems")
	reader.shows(false, "No problems were found", "/problems")

	stranger := r.as(local, api.Token{Name: "stranger", Tables: []string{"other"}})
	stranger.shows(true, "1 problem: mail is not affected", "/")
	stranger.shows(false, "payroll", "/")
	stranger.shows(false, "fallback", "/")
	r.as(local, api.Token{Name: "customer", Domains: []string{"example.com"}}).shows(false, "fallback", "/")
}

// TestConsole_PostfixInstances ensures that the page of the relays has a line for each Postfix instance of the host.
func TestConsole_PostfixInstances(t *testing.T) {
	simulate(t, testConsolePostfixInstances)
}

func testConsolePostfixInstances(t *testing.T) {
	local, r := serveRemote(t, opstest.NewNode(t, nil), func(opts *serverOptions) {
		opts.Status = func() api.Status {
			return api.Status{Postfix: []api.PostfixState{
				{ConfigDir: "/etc/postfix", Connection: api.PostfixConnected, Lookups: 12},
				{ConfigDir: "/etc/postfix-out", Connection: api.PostfixDisconnected, Detail: "master.cf has no service proxymap"},
			}}
		}
	})
	reader := r.as(local, api.Token{Name: "reader"})
	for _, text := range []string{"connected; 12 lookups", "needs repair", "not connected; master.cf has no service proxymap"} {
		reader.shows(true, text, "/relays")
	}
}

// revertedRelay is an adopted.Tracker whose relay reads no raft table.
type revertedRelay struct{ adopted.Tracker }

func (revertedRelay) Warnings() []api.Warning { return nil }
func (revertedRelay) Review() api.Review      { return api.Review{} }

func (revertedRelay) IgnoredChangeWarnings(changed []string) []api.Warning {
	return []api.Warning{{Kind: api.WarnAdoptedFile, Text: "mx2 does not read table " + changed[0]}}
}

// TestConsole_ChangeWithoutEffect ensures that a confirmation does not stop at "Saved" if a relay ignores the table.
func TestConsole_ChangeWithoutEffect(t *testing.T) {
	simulate(t, testConsoleChangeWithoutEffect)
}

func testConsoleChangeWithoutEffect(t *testing.T) {
	node := opstest.NewNode(t, nil)
	opstest.Import(t, node, "virtual", opstest.Pairs("old@example.com", "old@example.org"))
	local, r := serveRemote(t, node, func(opts *serverOptions) { opts.Adopted = revertedRelay{} })
	writer := r.as(local, api.Token{Name: "writer", Write: true})
	const path = "/tables/virtual/import"
	preview := writer.send(200, "add 1", path, "text", "a@example.com a@example.org\n")
	writer.send(303, "does not read table virtual.", path, hidden(preview)...)
}

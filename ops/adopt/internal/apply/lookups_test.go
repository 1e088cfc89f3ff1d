package apply

import (
	"errors"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
)

// TestRelay_VerifyServer ensures that a revert stops at a server that proxymap(8) cannot use, unless it is forced.
func TestRelay_VerifyServer(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		relay := &Relay{postfix: adopttest.Scripted(func(string, []string, string) (string, string, error) {
			return "", "postmap: fatal: query error\n", errors.New("exit status 1")
		})}
		for name, test := range map[string]struct {
			use       plan.Use
			options   plan.Options
			wantError string
		}{
			"proxied": {use: plan.Use{Proxied: true}, wantError: "query error"},
			"forced":  {use: plan.Use{Proxied: true}, options: plan.Options{Force: true}},
			"direct":  {},
		} {
			table := &plan.Table{Uses: []*plan.Use{&test.use}, ProbeKeys: []string{"ann"}, SkipsEntries: true}
			p := &plan.Revert{Options: test.options, Tables: []*plan.Table{table}}
			adopttest.WantError(t, name, relay.verifyOriginalLookups(t.Context(), p), test.wantError)
		}
	})
}

// TestRelay_ReadConditions ensures that a table is excused from answering for unknown keys only if it is stale, or beside a fallback copy.
func TestRelay_ReadConditions(t *testing.T) {
	for name, test := range map[string]struct {
		status                api.Status
		wantStale, wantCopies bool
	}{
		"stale":                  {status: api.Status{StaleTables: []api.StaleTable{{Table: "virtual"}}}, wantStale: true},
		"another table is stale": {status: api.Status{StaleTables: []api.StaleTable{{Table: "mailboxes"}}}},
		"beside a copy":          {status: api.Status{Fallbacks: []api.FallbackState{{Table: "mysql:/etc/postfix/aliases.cf"}}}, wantCopies: true},
	} {
		relay := &Relay{config: Config{Agent: adopttest.ScriptedAgent(t, func(string) any { return test.status })}}
		p, err := plan.New(adopttest.Host(t, ""), plan.Options{})
		adopttest.Must(t, err)
		conditions := relay.readConditions(t.Context(), p)
		isStale := conditions.isStale["virtual"]
		hasCopies := conditions.hasFallbackCopies
		adopttest.WantEqual(t, name+": isStale", isStale, test.wantStale)
		adopttest.WantEqual(t, name+": hasCopies", hasCopies, test.wantCopies)
	}
}

package apply

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/load"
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

// TestRelay_CausesOfDeferral ensures that a table is excused from answering for unknown keys only if it is stale, or beside a fallback copy.
func TestRelay_CausesOfDeferral(t *testing.T) {
	for name, test := range map[string]struct {
		status                api.Status
		wantStale, wantCopies bool
	}{
		"stale":                  {status: api.Status{StaleTables: []api.StaleTable{{Table: "virtual"}}}, wantStale: true},
		"another table is stale": {status: api.Status{StaleTables: []api.StaleTable{{Table: "mailboxes"}}}},
		"beside a copy":          {status: api.Status{Fallbacks: []api.FallbackState{{Table: "mysql:/etc/postfix/aliases.cf"}}}, wantCopies: true},
	} {
		relay := &Relay{config: Config{Agent: adopttest.ScriptedAgent(t, func(string) any { return test.status })}}
		causes := relay.findDeferralCauses(t.Context(), planFor(t))
		adopttest.WantEqual(t, name+": isStale", causes.isStale["virtual"], test.wantStale)
		adopttest.WantEqual(t, name+": hasCopies", causes.hasFallbackCopies, test.wantCopies)
	}
}

// TestRelay_VerifyRaftLookupsQueriesStatusRarely ensures that the status, which describes all tables, is not queried for each of them. It
// must be queried again after a failure, because a table may become stale during the test.
func TestRelay_VerifyRaftLookupsQueriesStatusRarely(t *testing.T) {
	var queries atomic.Int64
	agent := adopttest.ScriptedAgentWithBodies(t, func(request string, body []byte) any {
		if strings.HasPrefix(request, "GET tables/") {
			return fsm.TableInfo{Type: dict.TypeHash}
		}
		if request != "GET status" {
			var keys [][]byte
			if err := json.Unmarshal(body, &keys); err != nil {
				t.Errorf("%s: %v", request, err)
			}
			return make([]api.Value, len(keys))
		}
		if queries.Add(1) == 1 {
			return api.Status{}
		}
		return api.Status{StaleTables: []api.StaleTable{{Table: "c"}}}
	})
	postfix := adopttest.Scripted(func(_ string, args []string, input string) (string, string, error) {
		if slices.Contains(args, "proxy:raft:c") && input != "" {
			return "", "postmap: fatal: query error\n", errors.New("exit status 1")
		}
		return "", "", nil
	})
	p := planFor(t, "transport_maps = hash:/a hash:/b hash:/c hash:/d hash:/e")
	for _, table := range p.Tables {
		table.Source = load.OnlyKeys(nil)
	}
	relay := &Relay{Host: p.Observed, config: Config{Agent: agent}, postfix: postfix}

	adopttest.Must(t, relay.verifyRaftLookups(t.Context(), p))
	adopttest.WantEqual(t, "queries of the status", queries.Load(), 2)
}

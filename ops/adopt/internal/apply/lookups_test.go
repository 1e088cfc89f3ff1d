package apply

import (
	"errors"
	"fmt"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/verify"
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
		isStale, hasCopies := relay.causesOfDeferral(t.Context(), "virtual")
		adopttest.WantEqual(t, name+": isStale", isStale, test.wantStale)
		adopttest.WantEqual(t, name+": hasCopies", hasCopies, test.wantCopies)
	}
}

// TestAwaitAgreement ensures that a mirror passes although it lags behind a table that keeps changing, and that a wrong table does not.
func TestAwaitAgreement(t *testing.T) {
	for name, test := range map[string]struct {
		isWrong   func(entry, attempt int) bool
		entries   int
		wantError string
	}{
		"the newest entries are always missing": {
			isWrong: func(entry, attempt int) bool { return entry >= attempt && entry < attempt+3 },
			entries: 500,
		},
		"one entry never arrives": {
			isWrong:   func(entry, attempt int) bool { return entry == 499 || entry == attempt },
			entries:   500,
			wantError: `answers differ, the first for "user499"`,
		},
		"the list of differences is cut short": {
			isWrong:   func(entry, attempt int) bool { return entry >= attempt%2*verify.MaxDifferences },
			entries:   3 * verify.MaxDifferences,
			wantError: "answers differ",
		},
	} {
		testkit.Simulate(t, func(t *testing.T) {
			sample := &load.Source{All: func(func(key, value []byte) bool) {}}
			for entry := range test.entries {
				sample.ExtraKeys = append(sample.ExtraKeys, fmt.Sprint("user", entry))
			}
			table := func(keys []string) ([]load.Answer, error) { return make([]load.Answer, len(keys)), nil }
			attempt := 0
			mirror := func(keys []string) ([]load.Answer, error) {
				attempt++
				answers := make([]load.Answer, len(keys))
				for entry := range test.entries {
					answers[entry].Found = test.isWrong(entry, attempt)
				}
				return answers, nil
			}
			err := awaitAgreement(t.Context(), func() error { return compareAnswers("mirror", sample, mirror, table) })
			adopttest.WantError(t, name, err, test.wantError)
		})
	}
}

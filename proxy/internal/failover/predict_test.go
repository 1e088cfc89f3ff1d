package failover

import (
	"testing"

	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/proxy/internal/wire"
)

// A situation is one lookup during an outage.
type situation struct {
	table, key   string
	rule         *stale.Rule
	earlierValue string // that the server has had for the knownKey before it failed

	isEmptied, isOverridden, isDeletedDomain, isContradicted bool
}

func allSituations() []situation {
	deciders := map[string]stale.Decider{"mysql:boxes": {DependsOn: []string{"boxes"}}, "raft:migrated": {DependsOn: []string{"migrated"}}}
	ofOthers := map[string]stale.Decider{"mysql:boxes": {DependsOn: []string{"other"}}, "raft:migrated": {DependsOn: []string{"other"}}}
	copies := []string{"boxes"}
	rules := []*stale.Rule{nil, {}, {Copies: copies}, {Copies: copies, Deciders: deciders}, {Copies: copies, Deciders: ofOthers}}

	all := []situation{{table: "boxes"}, {table: "migrated"}}
	all = vary(all, func(s *situation) *string { return &s.key }, knownKey, "nobody@a.test", "@a.test")
	all = vary(all, func(s *situation) **stale.Rule { return &s.rule }, rules...)
	all = vary(all, func(s *situation) *string { return &s.earlierValue }, "stored", "changed", "")
	all = vary(all, func(s *situation) *bool { return &s.isEmptied }, false, true)
	all = vary(all, func(s *situation) *bool { return &s.isOverridden }, false, true)
	all = vary(all, func(s *situation) *bool { return &s.isDeletedDomain }, false, true)
	return vary(all, func(s *situation) *bool { return &s.isContradicted }, false, true)
}

// TestPredict ensures that a simulated lookup is deferred exactly if the real one is, in every situation.
func TestPredict(t *testing.T) {
	findTargets := func(rule *stale.Rule, stored fallback.Tables) stale.Targets { return rule.Targets(stored) }
	withRelay(t, func(r *testRelay) {
		for _, s := range allSituations() {
			r.site = &Site{Catalog: r}
			r.isEmptied = false
			r.isOverridden = false
			r.isFailing.Store(false)
			r.liveValue = s.earlierValue
			r.want(s.table, knownKey, FromStock)

			r.rule = s.rule
			r.isEmptied = s.isEmptied
			r.isOverridden = s.isOverridden
			r.isDeletedDomain = s.isDeletedDomain
			r.isContradicted = s.isContradicted
			r.isFailing.Store(true)
			lookup := SimulatedLookup{Query: queryOf(s.table, s.key), Answer: storedAnswer(s.key), FailedTables: []string{"mysql:" + s.table}}
			prediction := r.site.Predict(lookup, findTargets)
			status := r.lookUp(s.table, s.key).Reply.Status
			if (prediction.Deferral != nil) != (status == wire.Retry) {
				t.Errorf("%+v with the rule %+v: Postfix gets %v, but the prediction is %v", s, s.rule, status, prediction.Deferral)
				return
			}
		}
	})
}

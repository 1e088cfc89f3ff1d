package failover

import (
	"testing"

	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/proxy/internal/wire"
)

// A situation is one lookup while an SQL server is down, so that its stand-in, a raft table, has to answer.
type situation struct {
	table        string
	key          string
	earlierValue string // that the server has had for the knownKey before it failed; empty for "not found"
	catalog      fakeCatalog
}

// recipientRules returns, by their descriptions, the things that a relay may know about when "not found" rejects a recipient.
func recipientRules() map[string]*stale.Rule {
	copies := []string{"boxes"}
	return map[string]*stale.Rule{
		"main.cf is not read yet":         nil,
		"the copy is newer than the rule": {},
		"no table rejects recipients":     {Copies: copies},
		"a rejection depends on the failed table": {
			Copies: copies,
			Deciders: map[string]stale.Decider{
				"mysql:boxes":   {DependsOn: []string{"boxes"}},
				"raft:migrated": {DependsOn: []string{"migrated"}},
			},
		},
		"a rejection depends on a working table": {
			Copies: copies,
			Deciders: map[string]stale.Decider{
				"mysql:boxes":   {DependsOn: []string{"other"}},
				"raft:migrated": {DependsOn: []string{"other"}},
			},
		},
	}
}

// allSituations returns every combination of a table, a key, an earlier value, and four facts about the stand-in.
func allSituations(rule *stale.Rule) []situation {
	catalog := *newFakeCatalog()
	catalog.rule = rule
	var all []situation
	for _, table := range []string{"boxes", "migrated"} {
		for _, key := range []string{knownKey, "nobody@a.test", "@a.test"} {
			for _, earlierValue := range []string{storedValue, "changed", ""} {
				all = append(all, situation{table: table, key: key, earlierValue: earlierValue, catalog: catalog})
			}
		}
	}
	all = withAndWithout(all, func(c *fakeCatalog) { c.isEmptied = true })
	all = withAndWithout(all, func(c *fakeCatalog) { c.isOverridden = true })
	all = withAndWithout(all, func(c *fakeCatalog) { c.isDeletedDomain = true })
	return withAndWithout(all, func(c *fakeCatalog) { c.isContradicted = true })
}

// withAndWithout returns each situation twice: as it is, and with a change of its catalog.
func withAndWithout(situations []situation, change func(*fakeCatalog)) []situation {
	var doubled []situation
	for _, unchanged := range situations {
		changed := unchanged
		change(&changed.catalog)
		doubled = append(doubled, unchanged, changed)
	}
	return doubled
}

// TestPredict ensures that a simulated lookup is deferred exactly if the real one is, in every situation.
func TestPredict(t *testing.T) {
	for name, rule := range recipientRules() {
		t.Run(name, func(t *testing.T) {
			for _, s := range allSituations(rule) {
				withRelay(t, s.checkPrediction)
			}
		})
	}
}

// checkPrediction brings a new relay into the situation, and compares its prediction with a real lookup.
func (s situation) checkPrediction(r *testRelay) {
	// The relay gets one answer from the server before the outage.
	r.database.value = s.earlierValue
	r.want(s.table, knownKey, FromStock)
	*r.catalog = s.catalog
	r.database.isFailing.Store(true)

	lookup := SimulatedLookup{
		Query:        queryOf(s.table, s.key),
		Answer:       storedAnswer(s.key),
		FailedTables: []string{"mysql:" + s.table},
	}
	findTargets := func(rule *stale.Rule, stored fallback.Tables) stale.Targets { return rule.Targets(stored) }
	prediction := r.site.Predict(lookup, findTargets)
	status := r.lookUp(s.table, s.key).Reply.Status
	if (prediction.Deferral != nil) != (status == wire.Retry) {
		r.t.Errorf("%+v: Postfix gets %v, but the prediction is %v", s, status, prediction.Deferral)
	}
}

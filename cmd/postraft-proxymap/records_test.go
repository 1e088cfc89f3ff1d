package main

import (
	"reflect"
	"testing"
	"time"

	"postraft/dict/stale"
	"postraft/proxy/master"
)

// TestCopyTables_Describe ensures that the status says when a standby stops answering, and why one cannot judge a miss.
func TestCopyTables_Describe(t *testing.T) {
	stored := newFixture(t).newCopy()
	deciders := map[string]stale.Decider{"raft:recipients": {}}
	for name, test := range map[string]struct {
		rule  *stale.Rule
		limit time.Duration
		want  master.Outage
	}{
		"no rule":          {want: master.Outage{Problem: errNoRule.Error()}},
		"no limit":         {rule: &stale.Rule{Deciders: deciders}, want: master.Outage{Confirmed: stored.Confirmed}},
		"nothing to defer": {rule: &stale.Rule{}, want: master.Outage{Confirmed: stored.Confirmed, DefersNone: true}},
		"a gap": {
			rule: &stale.Rule{Deciders: deciders, Gaps: []string{"local_recipient_maps"}},
			want: master.Outage{Confirmed: stored.Confirmed, Gaps: "local_recipient_maps"},
		},
		"a limit": {
			rule:  &stale.Rule{Deciders: deciders},
			limit: time.Hour,
			want:  master.Outage{Confirmed: stored.Confirmed, Expires: stored.Confirmed.Add(time.Hour)},
		},
	} {
		stored.MaxStaleness = test.limit
		tables := &standbyTables{copy: stored, rule: test.rule}
		if got := tables.describe(time.Time{}); !reflect.DeepEqual(got, test.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, test.want)
		}
	}
}

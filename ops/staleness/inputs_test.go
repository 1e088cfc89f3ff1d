package staleness

import (
	"testing"

	"postraft/dict/fallback"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
)

// TestPlans_HasSameInputs ensures that a change of any one input has the rules derived again.
func TestPlans_HasSameInputs(t *testing.T) {
	for _, test := range []struct {
		next plans
		want bool
	}{
		{next: plans{clients: []string{"/etc/postfix"}}, want: true},
		{next: plans{policy: Reject}},
		{next: plans{mirrors: map[string]string{"hash:/m": "t"}}},
		{next: plans{fallbacks: fallback.Copies{"mysql:/q": {RaftTable: "t"}}}},
		{next: plans{patternTables: []string{"t"}}},
	} {
		if got := test.next.hasSameInputs(&plans{}); got != test.want {
			t.Errorf("%+v: got %v", test.next, got)
		}
	}
}

// TestGuard_HasCurrentRule ensures that a rule counts as outdated from a change of its inputs until the next refresh.
func TestGuard_HasCurrentRule(t *testing.T) {
	host := &mta.Host{}
	host.Configure(mta.Settings{ConfigDir: hosttest.PostfixConfig(t, "relay_recipient_maps = proxy:raft:recipients\n", "")})
	instances, _, err := host.LastGood(t.Context(), mta.InUse, nil)
	if len(instances) != 1 {
		t.Fatalf("the host has %d instances: %v", len(instances), err)
	}
	defer instances[0].Close()

	var policy Policy
	guard := New(Config{
		Node:    opstest.NewNode(t, nil),
		Postfix: host,
		Mirrors: func() map[string]string { return nil },
		Policy:  func() Policy { return policy },
	})
	for _, policy = range []Policy{Defer, Reject} {
		if guard.HasCurrentRule(instances[0]) {
			t.Errorf("%s: the rule is current before the refresh", policy)
		}
		guard.refresh(t.Context(), nil)
		if !guard.HasCurrentRule(instances[0]) {
			t.Errorf("%s: the rule is outdated after the refresh", policy)
		}
	}
}

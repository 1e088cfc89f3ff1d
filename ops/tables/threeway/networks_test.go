package threeway

import (
	"net/netip"
	"testing"

	"postraft/dict"
)

const (
	hostRule    = "10.0.0.1 OK\n"
	networkRule = "10.0.0.0/8 REJECT\n"
	otherRule   = "192.0.2.1 OK\n"
)

// TestRules_MergeNetworks ensures that the caller decides each network, and that other rules and conditions are never guessed at.
func TestRules_MergeNetworks(t *testing.T) {
	for name, test := range map[string]struct {
		base, current, wanted string
		merged                string // empty for a refusal
	}{
		"they have written what the base has": {base: otherRule, current: otherRule, wanted: hostRule + networkRule, merged: networkRule},
		"they have added a comment":           {base: otherRule, current: "# a\n" + otherRule, wanted: networkRule, merged: "# a\n" + networkRule},
		"only they have moved a rule": {
			base: networkRule + hostRule, current: hostRule + networkRule, wanted: networkRule + hostRule, merged: hostRule + networkRule,
		},
		"their order would hide a returning rule": {
			base: otherRule + networkRule, current: networkRule + otherRule, wanted: otherRule + "10.0.0.2 OK\n" + networkRule,
			merged: otherRule + "10.0.0.2 OK\n" + networkRule,
		},
		"they have added a negated rule":  {base: hostRule, current: hostRule + "!" + networkRule, wanted: otherRule},
		"we have put their rule in an IF": {base: hostRule + otherRule, current: otherRule, wanted: "if 10.0.0.0/8\n" + hostRule + "endif\n"},
	} {
		rules := NewRules(dict.TypeCIDR, []byte(test.base), []byte(test.current), []byte(test.wanted))
		merged, ok := rules.MergeNetworks(func(network netip.Prefix) bool { return network.String() == "10.0.0.1/32" })
		if ok != (test.merged != "") || ok && string(merged) != test.merged {
			t.Errorf("%s: got %q, %t, want %q", name, merged, ok, test.merged)
		}
	}
}

// TestRules_KeepsCurrentOrder ensures that an order counts only if they have chosen it, and a lookup can tell.
func TestRules_KeepsCurrentOrder(t *testing.T) {
	const sameResult = "10.0.0.1 REJECT\n"
	for name, test := range map[string]struct {
		base, current, wanted string
		want                  bool
	}{
		"their exception is hidden": {base: networkRule, current: hostRule + networkRule, wanted: networkRule + hostRule},
		"their move is reverted":    {base: hostRule + networkRule, current: networkRule + hostRule, wanted: hostRule + networkRule},
		"only we have moved a rule": {base: hostRule + networkRule, current: hostRule + networkRule, wanted: networkRule + hostRule, want: true},
		"the networks are disjoint": {base: networkRule, current: otherRule + networkRule, wanted: networkRule + otherRule, want: true},
		"the results are equal":     {base: networkRule, current: sameResult + networkRule, wanted: networkRule + sameResult, want: true},
	} {
		rules := NewRules(dict.TypeCIDR, []byte(test.base), []byte(test.current), []byte(test.wanted))
		if got := rules.KeepsCurrentOrder(); got != test.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

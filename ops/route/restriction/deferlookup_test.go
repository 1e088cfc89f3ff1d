package restriction_test

import (
	"strings"
	"testing"

	"postraft/ops/route/restriction"
)

// TestLackingDeferLookup ensures that a list needs the defer lookup exactly if it can reject a recipient permanently for its domain.
func TestLackingDeferLookup(t *testing.T) {
	const relay = "smtpd_relay_restrictions"
	type settings = map[string]string
	for _, test := range []struct {
		settings settings
		want     string
	}{
		{settings: settings{}},
		{settings: settings{relay: "permit_mynetworks, REJECT_UNAUTH_DESTINATION"}, want: relay},
		{settings: settings{relay: "permit_auth_destination, permit_mynetworks, reject"}, want: relay},
		{settings: settings{relay: "permit_mx_backup reject_rbl_client list.test"}, want: relay},
		{settings: settings{relay: "permit_auth_destination, permit_mynetworks, defer"}},
		{settings: settings{relay: "permit_sasl_authenticated, reject, reject_unauth_destination"}},
		{settings: settings{relay: "defer_unauth_destination, reject_unauth_destination"}},
		{settings: settings{relay: "warn_if_reject reject_unauth_destination"}},
		{settings: settings{relay: "check_client_access inline:{ a = reject_unauth_destination }"}},
		{settings: settings{relay: restriction.DeferLookup + ", reject_unauth_destination"}},
		{settings: settings{relay: "proxy:raft:postraft.defer reject_unauth_destination"}},
		{settings: settings{relay: "reject_unauth_destination, " + restriction.DeferLookup}, want: relay},
		{settings: settings{relay: "reject_unauth_destination", "relay_domains_reject_code": "450"}},
		{settings: settings{relay: "permit_auth_destination reject", "relay_domains_reject_code": "450"}, want: relay},
		{
			settings: settings{"smtpd_helo_restrictions": "reject_unauth_destination", "smtpd_recipient_restrictions": "reject_unauth_destination"},
			want:     "smtpd_helo_restrictions smtpd_recipient_restrictions",
		},
		{settings: settings{"smtpd_restriction_classes": "inside", "inside": "reject_unauth_destination"}, want: "inside"},
		{settings: settings{"smtpd_restriction_classes": "ours", "ours": "permit_auth_destination ours", relay: "ours reject"}, want: "ours " + relay},
	} {
		lacking := restriction.LackingDeferLookup(func(parameter string) string { return test.settings[parameter] })
		if got := strings.Join(lacking, " "); got != test.want {
			t.Errorf("%v: got %q, want %q", test.settings, got, test.want)
		}
	}
}

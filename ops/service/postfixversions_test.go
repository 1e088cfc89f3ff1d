package service_test

import "testing"

// TestProblems_OfNewerPostfix ensures that the checks see through "debug:", and know the restrictions that Postfix has removed.
func TestProblems_OfNewerPostfix(t *testing.T) {
	t.Parallel()
	s := newSite(t, `mail_version = 3.11.0
virtual_alias_maps = debug:proxy:raft:aliases
relay_recipient_maps = debug:proxy:raft:recipients
smtpd_helo_restrictions = permit_naked_ip_address
`)
	changes := map[string]string{
		"aliases new@example.com ann@example.com":   "",
		"aliases new@example.com bbo@example.com":   unknown("new@example.com"),
		"recipients erin@example.com":               unknown("moved@example.com"),
		"access bad.test reject_maps_rbl":           "invalid-action bad.test",
		"access bad.test permit, reject_maps_rbl":   "",
		"access bad.test reject_unauth_destination": "",
	}
	for change, want := range changes {
		review := s.must(s.write(change, true)).Review
		if summarize(review) != want || len(review.Notices) != 0 {
			t.Errorf("%q gives %+v, want %q", change, review, want)
		}
	}

	// The default of proxy_read_maps does not approve a table behind "debug:".
	const want = "invalid-config, unapproved-table, unapproved-table"
	if review := s.audit(); summarize(review) != want {
		t.Errorf("the audit gives %+v, want %q", review, want)
	}
}

package plan

import (
	"strings"
	"testing"
)

// TestPlan_NewDomainNotes ensures that the operator is told exactly when a fallback copy can make Postfix reject a new domain permanently.
func TestPlan_NewDomainNotes(t *testing.T) {
	const rejects = "smtpd_relay_restrictions = permit_mynetworks, reject_unauth_destination"
	for _, test := range []struct {
		lines []string
		want  string // the parameter that the note names; empty if there is no note
	}{
		{lines: []string{"relay_domains = mysql:/copied", rejects}, want: "smtpd_relay_restrictions"},
		{
			lines: []string{"virtual_alias_maps = proxy:mysql:/copied", "virtual_alias_domains = $virtual_alias_maps",
				"smtpd_recipient_restrictions = reject_unauth_destination"},
			want: "smtpd_recipient_restrictions",
		},
		{lines: []string{"relay_domains = mysql:/copied", "smtpd_relay_restrictions = defer_unauth_destination"}},
		{lines: []string{"relay_domains = mysql:/copied", "relay_domains_reject_code = 450", rejects}},
		{lines: []string{"relay_domains = mysql:/other", "transport_maps = mysql:/copied", rejects}},
	} {
		p := mustPlan(t, Options{}, test.lines...)
		findTable(p.Tables, "mysql:/copied").Fallback = &Fallback{RaftTable: "copy"}
		got := strings.Join(p.newDomainNotes(), "\n")
		if (got == "") != (test.want == "") || !strings.HasSuffix(got, test.want) {
			t.Errorf("%q: got %q, want a note on %q", test.lines, got, test.want)
		}
	}
}

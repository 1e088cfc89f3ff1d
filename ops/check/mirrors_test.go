package check_test

import (
	"strings"
	"testing"
)

// TestSite_MirrorAdvice ensures that each unsuitable form of a table gets one notice, and the suitable ones get none.
func TestSite_MirrorAdvice(t *testing.T) {
	const headers = "/var/lib/postraft-mirrors/headers"
	for _, test := range []struct {
		params params
		want   string
	}{
		{params: params{"alias_maps": "hash:/etc/aliases", "local_recipient_maps": "proxy:raft:local"}},
		{params: params{"local_recipient_maps": "hash:/etc/aliases"}, want: "new recipients are rejected"},
		{params: params{"mydestination": "hash:/etc/aliases"}},
		{params: params{"relay_domains": "hash:/etc/aliases"}, want: "relay_domains has the mirror"},
		{params: params{"header_checks": "pcre:" + headers}, want: "needs a reload"},
		{params: params{"header_checks": "hash:" + headers + ".stamp,pcre:" + headers}},
		{params: params{"header_checks": "unionmap:{pcre:" + headers + "}"}},
		{params: params{"smtpd_client_event_limit_exceptions": "proxy:raft:networks"}, want: "sendmail -bs fails"},
		{params: params{"authorized_mailq_users": "proxy:raft:local"}, want: "postqueue fails"},
	} {
		opened, _ := site{params: test.params}.open(t)
		got := opened.MirrorAdvice(nil)
		if test.want == "" && len(got) > 0 || test.want != "" && (len(got) != 1 || !strings.Contains(got[0], test.want)) {
			t.Errorf("%v: %q, want %q", test.params, got, test.want)
		}
		if got := opened.MirrorAdvice([]string{"transport"}); len(got) > 0 {
			t.Errorf("%v: another table gets %q", test.params, got)
		}
	}
}

package settings_test

import (
	"strings"
	"testing"

	"postraft/ops/check/internal/checktest"
	"postraft/ops/check/internal/settings"
)

// TestSite_MirrorAdvice ensures that each unsuitable form of a table gets one notice, and the suitable ones get none.
func TestSite_MirrorAdvice(t *testing.T) {
	const headers = "/var/lib/postraft-mirrors/headers"
	for _, test := range []struct {
		params checktest.Params
		want   string
	}{
		{params: checktest.Params{"alias_maps": "hash:/etc/aliases", "local_recipient_maps": "proxy:raft:local"}},
		{params: checktest.Params{"local_recipient_maps": "hash:/etc/aliases"}, want: "new recipients are rejected"},
		{params: checktest.Params{"mydestination": "hash:/etc/aliases"}},
		{params: checktest.Params{"relay_domains": "hash:/etc/aliases"}, want: "relay_domains has the mirror"},
		{
			params: checktest.Params{
				"virtual_mailbox_maps": "hash:/etc/aliases",
				"mydestination":        "hash:/etc/aliases",
				"virtual_delivery_status_filter": "pipemap:{regexp:/etc/postfix/postraft-lag.regexp," +
					"static:{4.1.1 unknown user; the mirror may be out of date}}",
			},
			want: "mistyped mailbox",
		},
		{params: checktest.Params{"header_checks": "pcre:" + headers}, want: "needs a reload"},
		{params: checktest.Params{"header_checks": "hash:" + headers + ".stamp,pcre:" + headers}},
		{params: checktest.Params{"header_checks": "unionmap:{pcre:" + headers + "}"}},
		{params: checktest.Params{"smtpd_client_event_limit_exceptions": "proxy:raft:networks"}, want: "sendmail -bs fails"},
		{params: checktest.Params{"authorized_mailq_users": "proxy:raft:local"}, want: "postqueue fails"},
	} {
		opened, _ := checktest.Site{Params: test.params}.Open(t)
		got := settings.MirrorAdvice(opened, nil)
		if test.want == "" && len(got) > 0 || test.want != "" && (len(got) != 1 || !strings.Contains(got[0], test.want)) {
			t.Errorf("%v: %q, want %q", test.params, got, test.want)
		}
		if got := settings.MirrorAdvice(opened, []string{"transport"}); len(got) > 0 {
			t.Errorf("%v: another table gets %q", test.params, got)
		}
	}
}

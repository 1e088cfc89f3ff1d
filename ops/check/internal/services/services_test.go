package services_test

import (
	"testing"

	"postraft/ops/check/internal/checktest"
)

func TestOffline_OpenRelay(t *testing.T) {
	before := func(restrictions string) string {
		return "smtpd_relay_restrictions = " + restrictions + ", reject_unauth_destination"
	}
	const open, trustAll = "open-relay", " inet n - n - - smtpd -o mynetworks=0.0.0.0/0"
	checktest.RunCheckouts(t, []checktest.CheckoutCase{
		{MainCF: "mynetworks = 0.0.0.0/0", Want: open},
		{MainCF: "mynetworks = [::]/0\ninet_protocols = all", Want: open},
		{MainCF: "mynetworks = 0.0.0.0/0\nvirtual_alias_maps = mysql:TABLE", Want: open},
		{MainCF: "mynetworks = cidr:TABLE", Table: "127.0.0.0/8 OK\n0.0.0.0/0 REJECT", Want: open, Says: "test-table:2"},
		{MainCF: "relay_domains = static:all", Want: open},
		{MainCF: "relay_domains = partner,org", Want: open, Says: "under .org"},
		{MainCF: "relay_domains = hash:TABLE", Table: "co.uk OK", Want: open, Says: "test-table:1"},
		{MasterCF: "submission" + trustAll, Want: open, Says: "submission/inet"},
		{MainCF: before("check_sender_access hash:TABLE"), Table: "a.test REJECT\nb.test OK", Want: open, Says: "test-table:2"},
		{MainCF: before("reject_unlisted_sender, check_sender_access hash:TABLE"), Table: "example.com OK", Want: open},
		{MainCF: before("check_sender_access pcre:TABLE"), Table: `/^[a-z]+@(one|two)\.test$/ OK`, Want: open},
		{MainCF: before("check_sender_access inline:{b.test=OK}"), Want: open},
		{MainCF: before("check_helo_access hash:TABLE"), Table: "printer.test OK", Want: open},
		{MainCF: before("check_recipient_access hash:TABLE"), Table: "abuse@ OK", Want: open},
		{MainCF: before("check_client_access hash:TABLE"), Table: "unknown OK", Want: open},

		{MainCF: "mynetworks = 23.0.0.0/8"},
		{MainCF: "relay_domains = lan example.org"},
		{MainCF: "mynetworks = 0.0.0.0/0\ninet_interfaces = loopback-only"},
		{MainCF: "mynetworks = 0.0.0.0/0\ndefault_transport = discard"},
		{MasterCF: "127.0.0.1:10025" + trustAll},
		{MasterCF: "10.0.0.1:2525" + trustAll},
		{MasterCF: "2525" + trustAll + " -o smtpd_tls_security_level=encrypt -o smtpd_tls_req_ccert=yes"},
		{MainCF: "smtpd_recipient_restrictions = check_sender_access hash:TABLE", Table: "b.test OK"},
		{MainCF: before("check_sender_access hash:TABLE"), Table: "b.test permit_auth_destination"},
		{MainCF: before("check_sender_access hash:TABLE"), Table: "# nocheck: open-relay\nb.test OK"},
		{MainCF: before("check_client_access hash:TABLE"), Table: "partner.test OK\n192.0.2 OK"},
	})
}

func TestOffline_OpenRelayBehindPolicyService(t *testing.T) {
	const (
		policy      = "check_policy_service unix:private/policy"
		greylisting = "\nsmtpd_recipient_restrictions = " + policy
		senders     = "check_sender_access hash:TABLE, reject_unauth_destination"
		open        = "open-relay"
		warning     = "(open-relay)"
	)
	checktest.RunCheckouts(t, []checktest.CheckoutCase{
		{MainCF: "mynetworks = cidr:TABLE" + greylisting, Table: "0.0.0.0/0 REJECT", Want: open, Says: policy},
		{MainCF: "smtpd_relay_restrictions = " + senders + greylisting, Table: "b.test OK", Want: open, Says: "test-table:1"},
		{MainCF: "smtpd_relay_restrictions = " + policy + ", " + senders, Table: "b.test OK", Want: warning},
		{MainCF: "mynetworks = 0.0.0.0/0" + greylisting, Want: warning, Says: policy},
		{MainCF: "mynetworks = 0.0.0.0/0" + greylisting + ", check_sender_access hash:TABLE", Table: "b.test OK", Want: warning},
		{MainCF: greylisting},
	})
}

func TestOffline_NoMailFlows(t *testing.T) {
	const onlyOwn = "smtpd_recipient_restrictions = permit_mynetworks, reject\nmynetworks = 127.0.0.0/8"
	checktest.RunCheckouts(t, []checktest.CheckoutCase{
		{MainCF: "mynetworks = 127.0.0.0/8 192.0.2.5/24", Want: "invalid-config", Says: "192.0.2.0/24"},
		{MainCF: "content_filter = scanner:[127.0.0.1]:10024", Want: "unknown-transport"},
		{MainCF: "relayhost = [smtp.example.org:587]", Want: "invalid-next-hop"},
		{MainCF: "relay_domains = b.test\nrelay_transport = inside", Want: "unknown-transport"},
		{MainCF: "relay_domains = /etc/postfix/test-missing", Want: "missing-table"},
		{MainCF: "smtpd_sender_restrictions = check_sender_access hash:TABLE", Table: "<> REJECT", Want: "mail-lost"},
		{MainCF: "transport_maps = hash:TABLE", Table: "example.com virtual:", Want: "invalid-config"},
		{MainCF: "transport_maps = hash:TABLE", Table: "example.com smpt:", Want: "unknown-transport"},
		{MainCF: "virtual_alias_maps = pcre:TABLE", Table: `/@example\.com$/ all@far.test`, Want: "mail-diverted"},
		{MainCF: onlyOwn, Want: "mail-lost"},

		{MainCF: onlyOwn + " 192.0.2.1"},
		{MainCF: "smtpd_relay_restrictions = reject_unauth_destination"},
		{MainCF: "default_transport = error:no outgoing mail"},
		{MainCF: "transport_maps = hash:TABLE", Table: "example.com retry:maintenance"},
		{MainCF: "virtual_alias_maps = pcre:TABLE", Table: `/^ann@/ ann@far.test`},
		{MainCF: "smtpd_client_restrictions = cidr:TABLE", Table: "192.0.2.1 OK\n0.0.0.0/0 REJECT"},
	})
}

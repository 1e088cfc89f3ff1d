package lint_test

import (
	"testing"

	"postraft/ops/api"
	"postraft/ops/check/internal/checktest"
)

// TestReview_Keys ensures that a key is reported if Postfix never looks it up in such a table, with the key that would work.
func TestReview_Keys(t *testing.T) {
	checktest.CheckHints(t, checktest.Site{}, api.IneffectiveKey, map[string]string{
		"recipients *@example.com OK":         "write @example.com",
		"recipients ann@*.example.com OK":     "list each domain",
		"recipients ann@ OK":                  "add the domain",
		"recipients <zoe@example.com> OK":     "write zoe@example.com",
		"recipients Zoe@example.com OK":       "write it in lower case",
		"recipients smtp:zoe@example.com OK":  "write zoe@example.com",
		"recipients \u200bzoe@example.com OK": "write zoe@example.com",
		"recipients zoe@example.com\u00a0 OK": "write zoe@example.com",
		"recipients other.example OK":         "write @other.example",
		"recipients @.example.com OK":         "list each domain",
		"recipients zoe.lee OK":               "",
		"recipients zoë@example.com OK":       "",
		"recipients a*b@example.com OK":       "",
		"recipients @example.com OK":          "",

		"domains ann@new.example OK": "write new.example",
		"domains .new.example OK":    "write new.example",
		"domains .example.com OK":    "",

		"transport @far.test smtp:":  "write far.test",
		"transport *.far.test smtp:": "write .far.test",
		"transport .far.test smtp:":  "",
		"transport * :":              "",

		"senders *.bad.test REJECT": "write bad.test",
		"senders * REJECT":          "main.cf",
		"senders <> OK":             "",
		"senders ann@ REJECT":       "",
		"senders 192.0.2.1 REJECT":  "table of clients",
		"senders from:bad.test OK":  "write bad.test",

		"hosts ann@bad.test REJECT":   "a table of senders",
		"hosts 203.0.113.0/24 REJECT": "cidr table",
		"hosts 203.0.113 REJECT":      "",
	})
}

// TestReview_KeyForms ensures that a key is reported if no client, address or domain can produce it, and that unusual valid keys pass.
func TestReview_KeyForms(t *testing.T) {
	checktest.CheckHints(t, checktest.Site{}, api.IneffectiveKey, map[string]string{
		"hosts ip:192.0.2.1 REJECT":             "write 192.0.2.1",
		"hosts ip6:2001:db8::1 REJECT":          "write 2001:db8::1",
		"hosts client:bad.test REJECT":          "write bad.test",
		"hosts ip=192.0.2.1 REJECT":             "one host or address",
		"hosts 192.0.2.1:25 REJECT":             "one host or address",
		"hosts 192.0.2.10-20 REJECT":            "one host or address",
		"hosts 192.0.2.256 REJECT":              "one host or address",
		"hosts 192.0.2.1.5 REJECT":              "one host or address",
		"hosts 192.0.2.1,192.0.2.2 REJECT":      "one host or address",
		"hosts mail.bad.test[192.0.2.1] REJECT": "one host or address",
		"hosts bad..test REJECT":                "one host or address",
		"hosts 192.000.002.001 REJECT":          "remove them",
		"hosts 2001:0db8 REJECT":                "remove them",
		"hosts 2001:db8:0:0:0:0:0:1 REJECT":     "write 2001:db8::1",
		"hosts ::ffff:192.0.2.1 REJECT":         "write 192.0.2.1",
		"hosts 10 REJECT":                       "",
		"hosts 10.0.0.1 REJECT":                 "",
		"hosts fd00:db8:0:1 REJECT":             "",
		"hosts fe80::1 REJECT":                  "",
		"hosts ::1 REJECT":                      "",
		"hosts unknown REJECT":                  "",
		"hosts 192-0-2-01.pool_1.test REJECT":   "",

		"senders email:ann@bad.test REJECT":      "write ann@bad.test",
		"senders domain:bad.test REJECT":         "write bad.test",
		"senders ann@bad.test> REJECT":           "correct the key",
		"senders ann(at)bad.test REJECT":         "correct the key",
		"senders bad.test/ REJECT":               "correct the key",
		"senders prvs=1a=ann@bad.test REJECT":    "",
		"senders o'neil@bücher.test REJECT":      "",
		"senders ann@[ipv6:2001:db8::1] REJECT":  "",
		"senders xn--bcher-kva.test REJECT":      "",
		"recipients zoe@example..com OK":         "correct the key",
		"recipients zoe@example.com. OK":         "write zoe@example.com",
		"recipients mail:zoe@example.com OK":     "write zoe@example.com",
		"domains new.example; OK":                "correct the key",
		"transport far.test:25 smtp:":            "correct the key",
		"transport [192.0.2.1] smtp:[gate.test]": "",
	})
}

// TestReview_ClientKeys ensures that each kind of table for clients is judged by its own lookups. TestClientKeys_LikePostfix in
// cmd/e2e/routing compares the verdicts with Postfix.
func TestReview_ClientKeys(t *testing.T) {
	site := checktest.Site{
		Params: checktest.Params{
			"mynetworks":                       "127.0.0.0/8 proxy:raft:trusted",
			"parent_domain_matches_subdomains": "mynetworks",
		},
		More: checktest.Texts{"trusted": ""},
	}
	checktest.CheckHints(t, site, api.IneffectiveKey, map[string]string{
		"trusted 2001:db8::1 OK":         "",
		"trusted ::1 OK":                 "",
		"trusted fd00:: OK":              "",
		"trusted 10.0.0.1 OK":            "",
		"trusted corp.test OK":           "",
		"trusted .corp.test OK":          "write corp.test",
		"trusted 10.0.0 OK":              "cidr table",
		"trusted 2001 OK":                "cidr table",
		"trusted 2001:db8 OK":            "cidr table",
		"trusted 2001:db8:1:2:3 OK":      "cidr table",
		"trusted fd00::/8 OK":            "cidr table",
		"trusted [2001:db8::1] OK":       "write 2001:db8::1",
		"trusted 2001:db8:0::1 OK":       "write 2001:db8::1",
		"trusted fe80::1%eth0 OK":        "write fe80::1",
		"hosts 2001 REJECT":              "",
		"hosts fd00: REJECT":             "",
		"hosts 2001:db8: REJECT":         "",
		"hosts 2001:db8:0:0 REJECT":      "",
		"hosts 2001:db8:0:0:0 REJECT":    "cidr table",
		"hosts 2001:db8:::1 REJECT":      "cidr table",
		"hosts 1:2:3:4:5:6:7:8:9 REJECT": "cidr table",
	})
}

// TestReview_KeyOfSeveralUses ensures that a key passes if any use of its table can look it up.
func TestReview_KeyOfSeveralUses(t *testing.T) {
	site := checktest.Site{Params: checktest.Params{"smtpd_helo_restrictions": "check_helo_access proxy:raft:hosts"}}
	checktest.CheckHints(t, site, api.IneffectiveKey, map[string]string{
		"hosts [192.0.2.1] REJECT":  "",
		"hosts my/pc REJECT":        "",
		"hosts ip:192.0.2.1 REJECT": "write 192.0.2.1",
	})
}

// TestReview_Actions ensures that a value is reported if the daemon that reads it does not understand it.
func TestReview_Actions(t *testing.T) {
	checktest.CheckHints(t, checktest.Site{}, api.InvalidAction, map[string]string{
		"senders bad.test reject Go away":             "",
		"senders bad.test 550 5.7.1 Go away":          "",
		"senders bad.test 1700000000":                 "",
		"senders bad.test insiders":                   "",
		"senders bad.test permit_mynetworks, reject":  "",
		"senders bad.test permit, unread":             "",
		"senders bad.test BCC ann@example.com":        "",
		"senders bad.test FILTER smtp:[scanner]":      "",
		"senders bad.test PREPEND X-Spam: yes":        "",
		"senders bad.test REJCET":                     "did you mean REJECT?",
		"senders bad.test Insiders":                   "did you mean insiders?",
		"senders bad.test 250 Welcome":                "access(5)",
		"senders bad.test check_helo_access hash:foo": "smtpd_restriction_classes",
		"senders bad.test BCC ann":                    "write BCC user@domain",
		"senders bad.test REDIRECT ann":               "write REDIRECT user@domain",
		"senders bad.test FILTER smtp":                "write FILTER transport:nexthop",
		"senders bad.test PREPEND spam":               "write PREPEND Name: text",

		"networks 203.0.113.0/24 DISCRAD": "did you mean DISCARD?",

		"headers /^X-Action: (.*)/ $1":      "",
		"headers /^X-To: (.*)/ REDIRECT $1": "",
		"headers /^X-Spam/ HOLD":            "",
		"headers /^X-Spam/ DEFER":           "header_checks(5)",
		"outbound /^X-Spam/ HOLD":           "header_checks(5)",
	})
}

// TestReview_Transports ensures that a transport is reported if master.cf lacks it.
func TestReview_Transports(t *testing.T) {
	checktest.CheckHints(t, checktest.Site{}, api.UnknownTransport, map[string]string{
		"transport away.test smtp:[relay]":       "",
		"transport away.test :[relay]":           "",
		"transport away.test smpt:[relay]":       "did you mean smtp?",
		"transport away.test [relay.example]:25": "write transport:nexthop",
		"senders bad.test FILTER amavis:[relay]": "add the service to master.cf",
	})
}

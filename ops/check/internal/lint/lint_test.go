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

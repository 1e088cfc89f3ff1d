package effects_test

import (
	"slices"
	"strings"
	"testing"

	"postraft/ops/check/internal/checktest"
)

func TestReview_ByEffect(t *testing.T) {
	t.Parallel()
	for write, want := range map[string]string{
		"aliases @mail.example ben@mail.example":       "mail-diverted @mail.example",
		"aliases @mail.example @example.com":           "mail-lost @mail.example",
		"transport * smtp:[smart.test]":                "mail-diverted *",
		"transport mail.example error:closed":          "mail-lost mail.example",
		"hosted all.example":                           "mail-lost all.example",
		"hosted mail.example":                          "mail-lost mail.example",
		"aliases alias.example":                        "mail-lost alias.example",
		"blocked mail.example REJECT":                  "mail-lost mail.example",
		"relocated @mail.example far.test":             "mail-lost @mail.example",
		"relocated amy@mail.example amy@far.test":      "mail-lost crew@mail.example",
		"transport amy@mail.example error:gone":        "mail-lost crew@mail.example",
		"transport amy@mail.example discard:":          "mail-lost crew@mail.example",
		"aliases new@mail.example left@mail.example":   "mail-lost new@mail.example",
		"mailboxes archive@mail.example":               "unknown-recipient ben@mail.example",
		"mailboxes new.name@mail.example":              "unknown-recipient old.name@mail.example",
		"headers /^Subject:/ DISCARD":                  "mail-lost /^Subject:/",
		"headers /viagra|/ REJECT":                     "mail-lost /viagra|/",
		"networks 0.0.0.0/0 REJECT":                    "mail-lost 0.0.0.0/0",
		"transport far.test smtp:[gw.test]587":         "invalid-next-hop far.test",
		"transport far.test smtp:[gw.test:25]":         "invalid-next-hop far.test",
		"transport far.test :gw.test:smpt":             "invalid-next-hop far.test",
		"transport far.test smtp:[mx.example.com]":     "invalid-next-hop far.test",
		"transport far.test relay:[127.0.0.1]":         "invalid-next-hop far.test",
		"relayhosts @mail.example smtp:[smart.test]:1": "invalid-next-hop @mail.example",
		"tls far.test encrpyt":                         "invalid-value far.test",
		"tls far.test secure macth=far.test":           "invalid-value far.test",
		"senders far.test 550":                         "invalid-value far.test",
		"aliases info@new.example amy@mail.example":    "domain-not-hosted info@new.example",
		"mailboxes gus@mial.example x":                 "domain-not-hosted gus@mial.example",
		"aliases info@mail.example: amy@mail.example":  "ineffective-key info@mail.example:",
		"hosts [192.0.2.1] REJECT":                     "ineffective-key [192.0.2.1]",
		"hosts 192.0.2. REJECT":                        "ineffective-key 192.0.2.",
		`hosts /\.dynamic\./ REJECT`:                   `ineffective-key /\.dynamic\./`,
		"networks 10.0.0.0/8 REJECT\n10.1.0.0/16 OK":   "shadowed-rule 10.1.0.0/16",
		"headers /./ DUNNO\n/^X-Spam/ REJECT":          "shadowed-rule /^X-Spam/",

		"canonical a@mail.example no@mail.example":    "unknown-recipient a@mail.example",
		"bcc amy@mail.example a@far.test, b@far.test": "invalid-value amy@mail.example",
		"mailboxes new@all.example x":                 "mail-diverted @all.example",
		"aliases @new.example amy@far.test":           "domain-not-hosted @new.example",
		"aliases @partner.test @successor.test":       "",
		"aliases info@mial.example amy@far.test":      "domain-not-hosted info@mial.example",
		"senders <> REJECT":                           "mail-lost <>",

		// Ordinary work.
		"transport mail.example retry:maintenance":           "",
		"transport amy@mail.example retry:moving":            "",
		"transport * retry:":                                 "",
		"aliases old@partner.test new@partner.test":          "",
		"canonical app@inside.test noreply@mail.example":     "",
		"mailboxes cid@mail.example x":                       "",
		"aliases crew@mail.example":                          "",
		"aliases amy@mail.example amy@far.test":              "",
		"aliases @empty.example amy@mail.example":            "",
		"transport mail.example lmtp:inet:[192.0.2.9]:24":    "",
		"transport example.com smtp:[a.test], [b.test]:2525": "",
		"transport far.test smtp:[ipv6:2001:db8::1]:smtp":    "",
		"transport * :":                                       "",
		"hosted empty.example":                                "",
		"hosted new.example OK":                               "",
		"blocked amy@mail.example REJECT":                     "",
		"senders far.test 550 go away":                        "",
		"relocated nobody@mail.example far.test":              "",
		"tls far.test secure match=.far.test:nexthop":         "",
		"headers /^Subject: invoice/ REJECT":                  "",
		"headers /^Received:/ HOLD":                           "",
		"networks 23.0.0.0/8 REJECT\n23.1.0.0/16 554 go away": "",
		"aliases team@mail.example list@example.com":          "",
	} {
		if got := checktest.Summarize(checktest.Hosting().Review(t, write)); got != sortedList(want) {
			t.Errorf("%s:\n got %s\nwant %s", write, got, want)
		}
	}
}

func sortedList(list string) string {
	return strings.Join(slices.Sorted(strings.SplitSeq(list, ", ")), ", ")
}

func TestAudit_ByEffect(t *testing.T) {
	t.Parallel()
	for lines, want := range map[string]string{
		"aliases @empty.example amy@mail.example":                        "",
		"aliases @mail.example ben@mail.example":                         "mail-diverted @mail.example",
		"transport * smtp:[smart.test]\nlocal.example :":                 "mail-diverted *",
		"transport * smtp:[smart.test]\nlocal.example :\nmail.example :": "",
		"relocated amy@mail.example amy@far.test":                        "mail-lost crew@mail.example",
		"headers /^From:/ DISCARD":                                       "mail-lost /^From:/",
		"headers # nocheck: mail-lost\n/^From:/ DISCARD":                 "",
		"headers # nocheck: invalid-action\n/^From:/ DISCARD":            "mail-lost /^From:/",
	} {
		s := checktest.Hosting()
		table, added, _ := strings.Cut(lines, " ")
		s.More[table] += "\n" + added
		if got := checktest.Summarize(s.Audit(t)); got != want {
			t.Errorf("%s:\n got %s\nwant %s", lines, got, want)
		}
	}
}

package check_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/check"
)

// hosting is a site with mailboxes in mail.example, and a table for each further role.
func hosting() site {
	return site{
		params: params{
			"virtual_mailbox_domains":         "proxy:raft:hosted",
			"virtual_mailbox_maps":            "proxy:raft:mailboxes",
			"virtual_transport":               "lmtp:inet:127.0.0.1:24",
			"relocated_maps":                  "proxy:raft:relocated",
			"canonical_maps":                  "proxy:raft:canonical",
			"canonical_classes":               "envelope_recipient",
			"recipient_bcc_maps":              "proxy:raft:bcc",
			"sender_dependent_relayhost_maps": "proxy:raft:relayhosts",
			"smtp_tls_policy_maps":            "proxy:raft:tls",
			"smtpd_recipient_restrictions":    "check_recipient_access proxy:raft:blocked",
		},
		more: texts{
			"hosted":     "mail.example OK\nempty.example OK\nall.example OK",
			"mailboxes":  "amy@mail.example x\nben@mail.example x\narchive@mail.example x\nnew.name@mail.example x",
			"aliases":    "crew@mail.example amy@mail.example, ben@mail.example\n@all.example all@far.test",
			"canonical":  "old.name@mail.example new.name@mail.example\nwww-data noreply@mail.example",
			"bcc":        "ben@mail.example archive@mail.example",
			"relocated":  "left@mail.example left@far.test",
			"relayhosts": "@mail.example [smart.test]:587",
			"tls":        "far.test encrypt",
			"blocked":    "closed@mail.example REJECT",
		},
	}
}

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
		if got := summarize(hosting().review(t, write)); got != sortedList(want) {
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
		s := hosting()
		table, added, _ := strings.Cut(lines, " ")
		s.more[table] += "\n" + added
		if got := summarize(s.audit(t)); got != want {
			t.Errorf("%s:\n got %s\nwant %s", lines, got, want)
		}
	}
}

func TestReview_GroupsByCause(t *testing.T) {
	t.Parallel()
	s := hosting()
	for i := range 1000 {
		s.more["mailboxes"] += fmt.Sprintf("\nuser%d@mail.example x", i)
	}
	for i := range 20 {
		s.more["aliases"] += fmt.Sprintf("\nlist%d@mail.example user7@mail.example", i)
	}

	deletion := s.review(t, "mailboxes user7@mail.example").Problems
	if len(deletion) != 1 || deletion[0].Count != 20 || !strings.Contains(deletion[0].Message, "19 more") {
		t.Errorf("the deletion of a popular mailbox: %v", deletion)
	}
	catchAll := s.review(t, "aliases @mail.example ben@mail.example")
	if len(catchAll.Problems) != 1 || !strings.Contains(catchAll.Problems[0].Message, "sample") || catchAll.Affected[0] != "amy@mail.example" {
		t.Errorf("a catch-all: %+v", catchAll)
	}
}

func TestReview_PrintsLoop(t *testing.T) {
	t.Parallel()
	problems := hosting().review(t, "aliases amy@mail.example crew@mail.example").Problems
	if len(problems) == 0 || !strings.Contains(problems[0].Message, "amy@mail.example -> crew@mail.example -> amy@mail.example") {
		t.Errorf("got %v", problems)
	}
}

// edited returns the tables with another item for one key.
func edited(tables version, table, key string, edit func(dict.Item) dict.Item) version {
	editor := tables[table].EditItems()
	editor.Set([]byte(key), edit(editor.Item([]byte(key))))
	tables[table] = editor.Table()
	return tables
}

func TestReview_CoveredValuesAndNotes(t *testing.T) {
	t.Parallel()
	opened, tables := hosting().open(t)
	tables = edited(tables, "aliases", "crew@mail.example", func(item dict.Item) dict.Item {
		return item.PutTemporary([]byte("ben@mail.example"), time.Now().Add(time.Hour))
	})
	change := changeOf(t, tables, "mailboxes amy@mail.example")
	if got := summarize(opened.Review(t.Context(), change)); got != "unknown-recipient crew@mail.example" {
		t.Errorf("the deletion of a member of a covered value: %s", got)
	}
	if got := summarize(opened.Audit(t.Context(), change.After, nil)); got != "unknown-recipient crew@mail.example" {
		t.Errorf("the audit afterwards: %s", got)
	}

	tables = edited(tables, "aliases", "crew@mail.example", func(item dict.Item) dict.Item {
		return item.WithNote("Amy returns in May. nocheck: unknown-recipient")
	})
	if got := summarize(opened.Review(t.Context(), changeOf(t, tables, "mailboxes amy@mail.example"))); got != "" {
		t.Errorf("with a note that accepts it: %s", got)
	}
}

func TestReview_SaysWhatIsUnchecked(t *testing.T) {
	t.Parallel()
	s := hosting()
	s.params["virtual_mailbox_maps"] = unreadableTable
	problems := s.review(t, "aliases new@mail.example nobody@mail.example").Problems
	if len(problems) != 1 || problems[0].Kind != api.Unchecked || !strings.Contains(problems[0].Message, unreadableTable) {
		t.Errorf("got %v", problems)
	}
}

func TestMerge(t *testing.T) {
	t.Parallel()
	loop := api.Problem{Kind: api.AliasLoop, Table: "t", Key: "a"}
	other := api.Problem{Kind: api.AliasLoop, Table: "t", Key: "b"}
	merged := check.Merge(api.Problems{loop.OnNodes("mx2")}, api.Problems{other, loop.OnNodes("mx1")})
	if len(merged) != 2 || !slices.Equal(merged[0].NodeNames(), []string{"mx1", "mx2"}) {
		t.Errorf("got %+v", merged)
	}
}

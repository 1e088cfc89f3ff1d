package service_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/helpdesk"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// problemCases are single changes of a new site, each with the problems that it introduces and a part of the first hint.
var problemCases = []struct{ change, want, hint string }{
	{"aliases new@example.com ann@example.com, nobody@far.test", "", ""},
	{"aliases new@example.com Ann <ann+x@EXAMPLE.com.>", "", ""},
	{"aliases new@example.com list@example.com", "", ""},
	{"aliases ann@example.com ann@example.com, bob@example.com", "", ""},
	{"aliases @other.example ann@example.com", "mail-diverted @other.example", "alias to itself"},
	{"aliases @alias.example @example.com", "", ""},
	{"aliases @older.example @example.com", "domain-not-hosted @older.example", ""},
	{"aliases second.example anything", "", ""},
	{"aliases new@example.com bbo@example.com", unknown("new@example.com"), "bob@example.com"},
	{"aliases new@example.com ann@example.com,caroll+x@example.com", unknown("new@example.com"), "carol@example.com"},
	{"aliases new@example.com tean@example.com", unknown("new@example.com"), "team@example.com"},
	{"aliases new@example.com nobody@alias.example", unknown("new@example.com"), "add the address"},
	{"aliases new@example.com nobody", unknown("new@example.com"), ""},
	{"aliases new@example.com new@example.com", unknown("new@example.com"), ""},
	{"aliases @other.example nobody@example.com", "mail-lost @other.example, " + unknown("@other.example"), ""},
	{"aliases sales@example.com nobody@example.com", unknown("all@alias.example", "sales@example.com", "team@example.com"), ""},
	{"aliases dave@example.com nobody@example.com", unknown("dave@example.com", "partner@other.example"), ""},
	{"aliases sales@example.com", unknown("all@alias.example", "team@example.com"), ""},
	{"aliases all@alias.example", "", ""},
	{"aliases sales@example.com team@example.com",
		"alias-loop all@alias.example, alias-loop sales@example.com, alias-loop team@example.com", ""},
	{"aliases new@example.com ann@example..com", "invalid-address new@example.com", ""},
	{"aliases new@example.com ,", "invalid-address new@example.com", ""},
	{"aliases *@example.com ann@example.com", "ineffective-key *@example.com", "write @example.com"},
	{"aliases Upper@example.com ann@example.com", "ineffective-key Upper@example.com", ""},
	{"aliases other.example anything", "domain-class-conflict other.example, mail-lost other.example", ""},

	{"recipients unused@example.com", "", ""},
	{"recipients new@example.com OK", "", ""},
	{"recipients bob@example.com", unknown("all@alias.example", "sales@example.com", "team@example.com"), ""},
	{"recipients carol@example.com", unknown("short@example.com", "tagged@example.com"), ""},
	{"aliases @old.example", "", ""},
	{"aliases @old.example @alias.example", unknown("moved@example.com"), ""},
	{"domains far.test OK", unknown("all@alias.example", "team@example.com"), ""},
	{"recipients erin@example.com", unknown("moved@example.com"), ""},

	{"domains new.example OK", "", ""},
	{"domains other.example", "mail-lost other.example", ""},
	{"domains @new.example OK", "ineffective-key @new.example", "write new.example"},
	{"domains *.new.example OK", "ineffective-key *.new.example", ""},
	{"domains alias.example OK", "domain-class-conflict alias.example", ""},

	{"transport far.example error:gone", "", ""},
	{"transport .far.example :[gateway]", "", ""},
	{"transport * smtp:[gateway]", "mail-diverted *", ""},
	{"transport example.com", "", ""},
	{"transport far.example smpt:[gateway]", "unknown-transport far.example", "smtp?"},
	{"transport far.example [gateway]", "unknown-transport far.example", "transport:nexthop"},
	{"transport @far.example smtp:", "ineffective-key @far.example", ""},

	{"access bad.test reject Go away: now", "", ""},
	{"access bad.test 550 5.7.1 No", "", ""},
	{"access bad.test 1700000000", "", ""},
	{"access bad.test insiders", "", ""},
	{"access bad.test reject_unknown_sender_domain, reject_rbl_client dnsbl.test, permit", "", ""},
	{"access bad.test FILTER smtp:[scanner]:10024", "", ""},
	{"access bad.test PREPEND X-Spam: yes", "", ""},
	{"access bad.test REDIRECT ann@example.com", "", ""},
	{"access <> OK", "", ""},
	{"access <> REJECT", "mail-lost <>", ""},
	{"access user@ REJECT", "", ""},
	{"access .spam.test REJECT", "", ""},
	{"access bad.test REJCT", "invalid-action bad.test", "REJECT?"},
	{"access bad.test Insiders", "invalid-action bad.test", "insiders?"},
	{"access bad.test 250 fine", "invalid-action bad.test", ""},
	{"access bad.test check_sender_access hash:/etc/more", "invalid-action bad.test", ""},
	{"access bad.test REDIRECT ann", "invalid-action bad.test", ""},
	{"access bad.test REDIRECT anm@example.com", unknown("bad.test"), "ann@example.com"},
	{"access bad.test FILTER amavis:[127.0.0.1]:10024", "unknown-transport bad.test", ""},
	{"access *@bad.test REJECT", "ineffective-key *@bad.test", "write bad.test"},
	{"access @bad.test REJECT", "ineffective-key @bad.test", "write bad.test"},
	{"access .bad.test REJECT", "ineffective-key .bad.test", "write bad.test"},

	{"clients # comment\nif 10.0.0.0/8\n!10.1.0.0/16 insiders\nendif", "", ""},
	{"clients 10.0.0.0/8 OK\n192.0.2.0/24 REJCT", "invalid-action 192.0.2.0/24", ""},
	{"headers /^X-A: (a b)/i $1\n/^X-B: / ignore\n/^X-C:/\n  REPLACE X-D: e", "", ""},
	{"headers /^Subject: a b/ DEFER later", "invalid-action /^Subject: a b/", ""},
	{"t any thing", "", ""},
}

// TestProblems_OfOneChange ensures that a change reports exactly the problems that it introduces. A large site takes
// shortcuts, which must not change the result.
func TestProblems_OfOneChange(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	for _, filler := range []int{0, 5100} {
		s.addFiller(filler)
		if got := summarize(s.audit()); got != "" {
			t.Fatalf("the site has problems: %s", got)
		}
		for _, c := range problemCases {
			review := s.must(s.write(c.change, true)).Review
			if c.change == "aliases all@alias.example" {
				// That deletes the only alias of its domain.
				if len(review.Notices) == 0 || !strings.Contains(review.Notices[len(review.Notices)-1], "last recipients of alias.example") {
					t.Fatalf("with %d more aliases, %q gives the notices %q", filler, c.change, review.Notices)
				}
				review.Notices = review.Notices[:len(review.Notices)-1]
			}
			// Only a large site may say that it has traced a sample.
			if got := summarize(review); got != c.want || review.Unchecked != 0 || len(review.Notices) > min(filler, 1) {
				t.Errorf("with %d more aliases, %q gives %+v, want %q", filler, c.change, review, c.want)
			} else if c.hint != "" && !strings.Contains(review.Problems[0].Hint, c.hint) {
				t.Errorf("with %d more aliases, %q has the hint %q, want %q", filler, c.change, review.Problems[0].Hint, c.hint)
			}
		}
	}
}

// TestProblems_OnlyNewOnes ensures that a problem is reported once, blocks no other change, and stays in the audit.
func TestProblems_OnlyNewOnes(t *testing.T) {
	t.Parallel()
	s := newSite(t, "virtual_alias_expansion_limit = 5\n")
	steps := []struct{ change, want string }{
		{"aliases old@example.com gone@example.com, ann@example.com", unknown("old@example.com")},
		{"aliases old@example.com gone@example.com, bob@example.com", ""},
		{"aliases outer@example.com old@example.com", unknown("outer@example.com")},
		{"aliases old@example.com gone@example.com", ""},
		{"aliases old@example.com", ""},
		{"access *@bad.test REJECT", "ineffective-key *@bad.test"},
		{"access *@bad.test DISCARD", ""},
		{"clients 192.0.2.0/24 REJCT", "invalid-action 192.0.2.0/24"},
		{"clients 10.0.0.0/8 OK\n192.0.2.0/24 REJCT", ""},
		{"aliases sales@example.com a@far.test b@far.test c@far.test d@far.test e@far.test",
			"alias-loop all@alias.example, alias-loop team@example.com"},
		{"aliases sales@example.com a@far.test", ""},
		{"domains far.test OK", unknown("all@alias.example", "sales@example.com", "team@example.com")},
		{"domains far.test", ""},
	}
	for _, step := range steps {
		if got := summarize(s.must(s.write(step.change, false)).Review); got != step.want {
			t.Errorf("%q gives %q, want %q", step.change, got, step.want)
		}
	}
	want := "ineffective-key *@bad.test, invalid-action 192.0.2.0/24, " + unknown("outer@example.com")
	if got := summarize(s.audit()); got != want {
		t.Errorf("the audit finds %q, want %q", got, want)
	}
}

// isEmptyReview reports whether a review has nothing to say.
func isEmptyReview(review api.Review) bool {
	return len(review.Problems) == 0 && review.Unchecked == 0 && len(review.Notices) == 0 && review.Preview == nil
}

// TestProblems_Policy ensures that each way to change a table obeys its policy, unless it is forced.
func TestProblems_Policy(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	ctx := t.Context()
	key := []byte("sales@example.com")
	s.setPolicy("aliases", dict.IgnoreProblems)
	broken := s.must(s.write("aliases sales@example.com gone@example.com", false))
	if !isEmptyReview(broken.Review) {
		t.Errorf("a table that ignores problems reports %+v", broken.Review)
	}
	repaired := s.must(s.write("aliases sales@example.com ann@example.com", false))
	s.setPolicy("aliases", dict.RefuseProblems)

	forcedDryRun := func(force bool) service.WriteOptions {
		return service.WriteOptions{AcceptProblems: force, DryRun: force}
	}
	changes := map[string]func(force bool) (service.Result, error){
		"delete": func(force bool) (service.Result, error) {
			return s.Submit(ctx, &tables.WriteEntry{Table: "aliases", Key: key}, forcedDryRun(force))
		},
		"replace": func(force bool) (service.Result, error) {
			desk := helpdesk.New(s.Session, s.relays)
			return desk.Replace(ctx, tables.Replacement{Old: "ann@example.com", New: "gone@example.com"}, forcedDryRun(force))
		},
		"undo of an entry": func(force bool) (service.Result, error) {
			return s.UndoEntry(ctx, tables.UndoEntry{Table: "aliases", Key: key}, forcedDryRun(force))
		},
		"undo of a change": func(force bool) (service.Result, error) {
			return s.Undo(ctx, tables.UndoChange{Index: repaired.Index}, forcedDryRun(force))
		},
		"merge": func(force bool) (service.Result, error) {
			return s.importText("aliases", "x@example.com gone@example.com", tables.ImportOptions{Merge: true, Force: force, DryRun: force})
		},
		"restore": func(force bool) (service.Result, error) {
			return s.Submit(ctx, &tables.RestoreTable{Table: "aliases", Index: broken.Index}, forcedDryRun(force))
		},
		"drop": func(force bool) (service.Result, error) {
			return s.AlterTable(ctx, &fsm.Drop{Table: "aliases"}, forcedDryRun(force))
		},
		"rename": func(force bool) (service.Result, error) {
			return s.AlterTable(ctx, &fsm.Rename{Table: "aliases", To: "x"}, forcedDryRun(force))
		},
	}
	before, _ := s.node.FSM().State().Table("aliases")
	for name, change := range changes {
		_, err := change(false)
		if err == nil || api.Classify(err).Reason != api.ReasonProblems || strings.Contains(err.Error(), "@") {
			t.Fatalf("%s: got %v, want a refusal that names no entry", name, err)
		}
		forced := s.must(change(true))
		if forced.Refusal != nil || summarize(forced.Review) != summarize(*api.Classify(err).Review) || len(forced.Review.Problems) == 0 {
			t.Errorf("%s: a forced dry run gives %+v, %v", name, forced.Review, forced.Refusal)
		}
	}
	if after, _ := s.node.FSM().State().Table("aliases"); after != before {
		t.Error("a refusal or a dry run has changed the table")
	}

	batch := s.must(s.Batch(ctx, []tables.Edit{
		{Table: "aliases", Key: key, Value: []byte("new@example.com")},
		{Table: "recipients", Key: []byte("new@example.com"), Value: []byte("OK")},
	}, service.WriteOptions{}))
	if !isEmptyReview(batch.Review) {
		t.Errorf("an alias together with its recipient gives %+v", batch.Review)
	}
}

// A deleter is an adviser that deletes a recipient while it inspects a plan.
type deleter struct{ node tables.Node }

func (deleter) Report(context.Context, *service.Result) {}

func (d deleter) Inspect(ctx context.Context, _ *tables.Plan) error {
	_, err := d.node.Execute(ctx, &tables.WriteEntry{Table: "recipients", Key: []byte("unused@example.com")}, tables.ExecuteOptions{})
	return err
}

// TestProblems_ConcurrentChange ensures that the policy "refuse" holds although a recipient is deleted between the check of
// an alias and its commit.
func TestProblems_ConcurrentChange(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	s.setPolicy("aliases", dict.RefuseProblems)
	s.config.Advisers = append(s.config.Advisers, func(*service.Session, service.WriteOptions) service.Adviser {
		return deleter{node: s.node}
	})
	s.Session = service.New(s.config).Session(auth.Operator())
	_, err := s.write("aliases new@example.com unused@example.com", false)
	if err == nil || api.Classify(err).Reason != api.ReasonProblems {
		t.Errorf("got %v, want a refusal", err)
	}
}

// TestProblems_Tokens ensures that a token learns nothing about the entries that it may not see.
func TestProblems_Tokens(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	s.must(s.write("aliases hop@other.example hidden@other.example", false))
	ownDomain := s.as(api.Token{Domains: []string{"example.com"}})
	ownTable := s.as(api.Token{Tables: []string{"aliases"}})
	cases := []struct {
		caller               *testSite
		change, want, secret string
	}{
		{ownDomain, "aliases new@example.com bbo@example.com", unknown("new@example.com"), "other.example"},
		{ownDomain, "aliases new@example.com secret@example.com", unknown("new@example.com"), "other.example"},
		{ownDomain, "aliases new@example.com guess@other.example", "", "not list"},
		{ownDomain, "aliases new@example.com hop@other.example", "", "hidden@"},
		{ownDomain, "recipients dave@example.com", "", "partner"},
		{ownDomain, "recipients bob@example.com", unknown("sales@example.com", "team@example.com"), "all@"},
		{ownTable, "aliases new@example.com bbo@example.com", unknown("new@example.com"), "bob@"},
		{s.as(api.Token{Tables: []string{"recipients"}}), "recipients bob@example.com", "", "sales"},
	}
	for _, c := range cases {
		review := c.caller.must(c.caller.write(c.change, true)).Review
		everything := fmt.Sprintf("%+v %+v", review, review.Preview.Routes)
		if summarize(review) != c.want || strings.Contains(everything, c.secret) {
			t.Errorf("%q gives %s, want %q without %q", c.change, everything, c.want, c.secret)
		}
	}

	if got := ownDomain.audit(); !isEmptyReview(got) {
		t.Errorf("the audit of a domain gives %+v", got)
	}
	s.setPolicy("recipients", dict.RefuseProblems)
	_, err := ownDomain.write("recipients dave@example.com", false)
	if err == nil || len(api.Classify(err).Problems) > 0 || !strings.Contains(err.Error(), "may not see") {
		t.Errorf("breaking an alias of another domain gives %v", err)
	}
}

// TestProblems_OtherTables ensures that tables outside postraft count, and that one which cannot be read raises no alarm.
func TestProblems_OtherTables(t *testing.T) {
	t.Parallel()
	s := newSite(t, "relay_recipient_maps = proxy:raft:recipients inline:{extra@example.com=OK}\n"+
		"virtual_mailbox_domains = boxes.example\nvirtual_mailbox_maps = texthash:/nonexistent/boxes\nvirtual_transport = smtp\n")
	s.setPolicy("aliases", dict.RefuseProblems)
	for change, want := range map[string]string{
		"aliases new@example.com extra@example.com": "",
		"aliases new@example.com extro@example.com": unknown("new@example.com"),
		"aliases new@example.com any@boxes.example": "unchecked",
	} {
		if got := summarize(s.must(s.write(change, true)).Review); got != want {
			t.Errorf("%q gives %q, want %q", change, got, want)
		}
	}
}

// TestProblems_Mirror ensures that a raft table has the role of its mirror, whose file may lag behind.
func TestProblems_Mirror(t *testing.T) {
	t.Parallel()
	s := newSite(t, "relay_recipient_maps = hash:/nonexistent/mirror\n")
	s.mirrors = map[string]string{"hash:/nonexistent/mirror": "recipients"}
	if got := summarize(s.must(s.write("recipients dave@example.com", false)).Review); got != unknown("partner@other.example") {
		t.Errorf("got %q", got)
	}
}

// TestSubmit_CommandsInLocalAliases ensures that an ordinary token cannot make local(8) run a command as the agent's user.
func TestSubmit_CommandsInLocalAliases(t *testing.T) {
	t.Parallel()
	s := newSite(t, "alias_maps = hash:/nonexistent/mirror\n")
	s.mirrors = map[string]string{"hash:/nonexistent/mirror": "local"}
	s.must(s.importText("local", "root ann@example.com", tables.ImportOptions{}))

	for change, isAllowed := range map[string]bool{
		"local new bob@example.com":        true,
		"local new /dev/null":              true,
		`local new "|/bin/true"`:           false,
		"local new root, /var/mail/shared": false,
		"local new :include:/etc/list":     false,
		"access bad.test REJECT see a|b":   true,
	} {
		if _, err := s.as(api.Token{}).write(change, false); api.HasKind(err, api.Denied) == isAllowed {
			t.Errorf("%q: %v", change, err)
		}
		s.must(s.as(api.Token{Manage: true}).write(change, false))
	}
}

// TestCheck_Configuration ensures that the audit reports each raft table that Postfix cannot use.
func TestCheck_Configuration(t *testing.T) {
	t.Parallel()
	s := newSite(t, "relocated_maps = proxy:raft:t\ncanonical_maps = raft:plain\nsender_bcc_maps = proxy:raft:absent\n"+
		"proxy_read_maps = $sender_bcc_maps $virtual_alias_maps $relay_domains $relay_recipient_maps $transport_maps\n"+
		"  $header_checks proxy:raft:clients proxy:raft:access\n")
	var got []string
	for _, problem := range s.audit().Problems {
		got = append(got, problem.Table+" "+string(problem.Kind))
	}
	for _, want := range []string{"t unapproved-table", "plain unusable-table", "absent missing-table"} {
		if len(got) != 3 || !strings.Contains(strings.Join(got, ","), want) {
			t.Errorf("got %q, want three problems with %q", got, want)
		}
	}
	if _, err := s.reviewer.Session(s.Session).Check(t.Context(), []string{"typo"}); !api.HasKind(err, api.NoTable) {
		t.Errorf("the audit of a table that does not exist gives %v", err)
	}
}

// TestCheck_SaysWhatATokenMisses ensures that a check of the whole site does not pass silently if it has left out the relays' files.
func TestCheck_SaysWhatATokenMisses(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	tests := []struct {
		name       string
		session    *service.Session
		tables     []string
		wantNotice bool
	}{
		{name: "token for all tables", session: s.as(api.Token{}).Session, wantNotice: true},
		{name: "named table", session: s.as(api.Token{}).Session, tables: []string{"aliases"}},
		{name: "token for one table", session: s.as(api.Token{Tables: []string{"aliases"}}).Session},
		{name: "operator", session: s.Session},
	}
	for _, test := range tests {
		found, err := s.reviewer.Session(test.session).Check(t.Context(), test.tables)
		if err != nil {
			t.Fatalf("%s: %v", test.name, err)
		}
		hasNotice := strings.Contains(strings.Join(found.Notices, "\n"), "were not checked")
		if hasNotice != test.wantNotice {
			t.Errorf("%s: the notices are %q", test.name, found.Notices)
		}
	}
}

// TestSubmit_FirstCommandNeedsAnOperator ensures that a watched file or a source cannot give migrated aliases their first command, file or
// :include: list, and that an operator who does is told whose rights it gets.
func TestSubmit_FirstCommandNeedsAnOperator(t *testing.T) {
	t.Parallel()
	for _, value := range []string{`"|/bin/true"`, "root, /var/mail/shared", ":include:/etc/list"} {
		s := newSite(t, "alias_maps = hash:/nonexistent/mirror\n")
		s.mirrors = map[string]string{"hash:/nonexistent/mirror": "local"}
		job := *s
		job.Session = service.New(s.config).Session(auth.Job())
		job.must(job.importText("local", "root ann@example.com, /dev/null", tables.ImportOptions{}))
		text := "root ann@example.com\nfirst " + value
		if _, err := job.importText("local", text, tables.ImportOptions{}); !api.HasKind(err, api.BadData) {
			t.Errorf("a job that adds %s gets %v", value, err)
		}

		warnings := api.JoinWarnings(s.must(s.write("local first "+value, false)).Warnings)
		if !strings.Contains(warnings, "as the agent's user") {
			t.Errorf("an operator who adds %s is told %q", value, warnings)
		}
		job.must(job.importText("local", text+"\nsecond "+value, tables.ImportOptions{}))
	}
}

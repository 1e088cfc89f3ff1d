package check_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/check"
	"postraft/ops/check/internal/checktest"
	"postraft/ops/check/internal/model"
	"postraft/ops/route"
)

// mixedSite is the hosting site with a table of patterns, and with a catch-all, an alias and a permit in local tables.
func mixedSite() checktest.Site {
	s := checktest.Hosting()
	s.Params["virtual_alias_maps"] = "proxy:raft:aliases proxy:raft:patterns texthash:/local/virtual"
	s.Params["smtpd_relay_restrictions"] = "permit_mynetworks check_sender_access texthash:/local/senders reject_unauth_destination"
	s.Params["virtual_alias_recursion_limit"] = "20" // A trace follows each loop this far.
	s.More["patterns"] = "/^nobody@/ friend@far.test"
	s.More["hosted"] += "\nfile.example OK"
	s.More["mailboxes"] += "\ndan@mail.example x"
	s.Files = checktest.Texts{
		"/local/virtual": "@file.example all@far.test\ndesk@mail.example dan@mail.example",
		"/local/senders": "spam.test OK", // The raft table of senders rejects it first.
	}
	return s
}

func TestReviewFully_DistantEffects(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ setting, earlier, write, want string }{
		{write: "mailboxes new@file.example x", want: "mail-diverted @file.example"},
		{write: "mailboxes dan@mail.example", want: "unknown-recipient desk@mail.example"},
		{write: "senders spam.test", want: "open-relay spam.test"},
		{write: "transport amy@mail.example smpt:", want: "unknown-transport amy@mail.example"},
		{earlier: "blocked empty.example REJECT", write: "aliases new@empty.example amy@mail.example", want: "mail-lost empty.example"},
		{earlier: "senders a.test REDIRECT unused@example.com", write: "recipients unused@example.com", want: "unknown-recipient a.test"},
		{setting: "relay_recipient_maps=", write: "domains org OK", want: "open-relay org"},
		{earlier: "mailboxes a@gone.example x\nb@gone.example x", write: "mailboxes a@gone.example"},
		{earlier: "headers /^X-Old/ REJCET", write: "headers /^X-Old/ REJCET"},
	} {
		s := mixedSite()
		if name, value, isSet := strings.Cut(tc.setting, "="); isSet {
			s.Params[name] = value
		}
		if table, lines, isSet := strings.Cut(tc.earlier, " "); isSet {
			s.More[table] += "\n" + lines
		}
		opened, tables := s.Open(t)
		if got := checktest.Summarize(check.ReviewFully(t.Context(), opened, checktest.ChangeOf(t, tables, tc.write))); got != tc.want {
			t.Errorf("%+v: got %q", tc, got)
		}
	}
}

// TestReviewFully_FilesOfEachRelay ensures that relays with different settings are judged by their own files, even under the same path.
func TestReviewFully_FilesOfEachRelay(t *testing.T) {
	t.Parallel()
	plain := mixedSite()
	plain.Files["/local/virtual"] = "new@file.example new@file.example\n@file.example all@far.test"
	_, tables := plain.Open(t)
	opened := model.NewSite([]model.Description{plain.Instance(t), mixedSite().Instance(t)}, nil)
	for write, want := range map[string]string{
		"mailboxes dan@mail.example":   "unknown-recipient desk@mail.example",
		"mailboxes new@file.example x": "mail-diverted @file.example",
	} {
		if got := checktest.Summarize(check.ReviewFully(t.Context(), opened, checktest.ChangeOf(t, tables, write))); got != want {
			t.Errorf("%s: got %q, want %q", write, got, want)
		}
	}
}

func TestReviewFully_FirstMailboxBehindBrokenTransport(t *testing.T) {
	t.Parallel()
	s := checktest.Site{
		Params: checktest.Params{
			"virtual_mailbox_domains": "mail.example",
			"virtual_mailbox_maps":    "proxy:raft:mailboxes",
			"virtual_transport":       "dovecot",
		},
		More: checktest.Texts{"mailboxes": "", "aliases": "info@mail.example friend@far.test"},
	}
	opened, tables := s.Open(t)
	problems := check.ReviewFully(t.Context(), opened, checktest.ChangeOf(t, tables, "mailboxes amy@mail.example x")).Problems
	if len(problems) != 1 || problems[0].Kind != api.UnknownTransport {
		t.Errorf("got %v", problems)
	}
}

func TestAudit_OverlappingCatchAlls(t *testing.T) {
	t.Parallel()
	s := mixedSite()
	s.More["patterns"] = "/@all.example$/ friend@far.test"
	s.More["mailboxes"] += "\namy@all.example x"
	if got := checktest.Summarize(s.Audit(t)); got != "mail-diverted /@all.example$/" {
		t.Errorf("got %q", got)
	}
}

func TestReviewFully_RestrictedCaller(t *testing.T) {
	t.Parallel()
	s := mixedSite()
	s.Sees = func(_, key string) bool { return strings.HasSuffix(key, "@mail.example") }
	opened, tables := s.Open(t)
	report := check.ReviewFully(t.Context(), opened, checktest.ChangeOf(t, tables, "mailboxes dan@mail.example"))
	if report.Hidden != 1 || strings.Contains(fmt.Sprint(report), "desk@") {
		t.Errorf("got %+v, want one hidden problem", report)
	}
}

// TestReviewFully_AgreesWithAudit ensures that a change of a sound site has every problem that an audit finds after it. It may have a
// further one only if a trace shows that mail which used to be deliverable now fares differently.
func TestReviewFully_AgreesWithAudit(t *testing.T) {
	t.Parallel()
	for seed := range testkit.Size[uint64](5, 100) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			if seed > 0 {
				testkit.Long(t)
			}
			t.Parallel()
			compareRandomChanges(t, rand.New(rand.NewPCG(seed, 0)))
		})
	}
}

func compareRandomChanges(t *testing.T, random *rand.Rand) {
	s := mixedSite()
	opened, tables := s.Open(t)
	instance := s.Instance(t)
	instance.ReadSource = s.Files.ReadSource
	auditor := model.NewSite([]model.Description{instance}, nil)
	var history []string
	for range 20 {
		write := randomWrite(random)
		change := checktest.ChangeOf(t, tables, write)
		reviewed := check.ReviewFully(t.Context(), opened, change).Problems.Faults()
		audited := check.Audit(t.Context(), auditor, change.After, nil).Problems.Faults()
		for _, missed := range problemsNotIn(audited, reviewed) {
			t.Errorf("%q after %q: only the audit finds %v", write, history, missed)
		}
		for _, extra := range problemsNotIn(reviewed, audited) {
			if !redirectsWorkingMail(t, instance, change, extra) {
				t.Errorf("%q after %q: only the review finds %v", write, history, extra)
			}
		}
		if len(reviewed)+len(audited) == 0 {
			name, _, _ := strings.Cut(write, " ")
			tables[name] = change.After(name)
			history = append(history, write)
		}
	}
}

// problemsNotIn returns the problems that others neither lists, nor counts in a group.
func problemsNotIn(problems, others api.Problems) api.Problems {
	return slices.DeleteFunc(slices.Clone(problems), func(p api.Problem) bool {
		return slices.ContainsFunc(others, func(other api.Problem) bool {
			isGroup := other.Count > 1 && other.Scope.Examples[0] == other.Key
			return p.Kind == other.Kind && (isGroup || p.Table == other.Table && p.Key == other.Key)
		})
	})
}

// redirectsWorkingMail reports whether a problem names an address that was deliverable before a change, and fares differently after it.
func redirectsWorkingMail(t *testing.T, instance model.Description, change check.Change, problem api.Problem) bool {
	t.Helper()
	if problem.Kind != api.MailLost && problem.Kind != api.MailDiverted {
		return false
	}
	address := problem.Key
	if problem.Count > 0 {
		address = problem.Scope.Examples[0]
	}
	trace := func(tables model.Tables) route.Result {
		result, err := instance.TracerAt(tables).TraceTables(route.Mail{To: address, Client: "mail.first.test[203.0.113.9]"})
		if err != nil {
			t.Fatal(err)
		}
		return result
	}
	before := instance.TracerAt(change.Before).Destinations(address)
	after := instance.TracerAt(change.After).Destinations(address)
	wasDeliverable := slices.ContainsFunc(before, func(dest route.Destination) bool { return dest.Status != route.StatusBounced })
	_, domain, _ := strings.Cut(address, "@")
	hosted, _ := instance.TracerAt(change.After).Classify(domain)
	return wasDeliverable && (hosted.Class == "" || !reflect.DeepEqual(before, after) || trace(change.Before).Verdict != trace(change.After).Verdict)
}

// randomWrite returns a write or a deletion for mixedSite; see ChangeOf.
func randomWrite(random *rand.Rand) string {
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	domain := pick("mail.example", "empty.example", "all.example", "file.example")
	address := pick("amy@", "cid@", "dan@") + domain
	target := pick(address, "ben@mail.example", "cid@mail.example", "friend@far.test")
	return pick(
		"mailboxes "+address+" x",
		"mailboxes "+address+pick(" x", ""),
		"aliases "+address+pick(" "+address, " "+target, ""),
		"aliases "+address+" "+target,
		"aliases @"+domain+pick(" "+target, ""),
		"aliases old@partner.test new@partner.test",
		"patterns "+pick("/^a.*@/ ", "/@"+domain+"$/ ")+target,
		pick("hosted ", "domains ")+domain+pick(" OK", ""),
		"canonical former@"+domain+" "+target,
		"bcc "+address+" "+target,
		"transport "+pick(domain, domain, "*")+pick(" retry:later", " error:closed", " lmtp:inet:store", " smtp:[gw.test]", " smpt:", ""),
		"relocated @"+domain+pick(" far.test", ""),
		"blocked "+domain+pick(" REJECT", " insiders", ""),
		"senders "+pick("<>", "far.test", "spam.test")+pick(" REJECT", " OK", " REDIRECT "+target, ""),
		"networks "+pick("", "10.0.0.0/8 OK\n")+pick("0.0.0.0/0", "198.18.0.0/24")+" REJECT",
	)
}

package review_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/opstest"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// TestChange_Policies ensures that the policy of a table decides whether a problem is reported, refused or ignored.
func TestChange_Policies(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		r := startRelays(t, "")[0]
		sound := r.submit(alias("sound@example.com", "ann@example.com"))
		wantProblems(t, sound)
		wantNotices(t, sound, 0)
		wantProblems(t, r.submit(alias("warned@example.com", "x@example.com")), "unknown-recipient warned@example.com n1")

		r.setPolicy("aliases", dict.RefuseProblems)
		broken := alias("refused@example.com", "y@example.com")
		refusal := r.refusal(broken)
		wantProblems(t, *refusal.Review, "unknown-recipient refused@example.com n1")
		if !strings.Contains(refusal.Error(), "1 ") {
			t.Errorf("the refusal does not count the problems: %v", refusal)
		}
		r.node.Want("aliases", "refused@example.com", "")
		if preview := r.dryRun(broken).Preview; preview.Refused == "" {
			t.Errorf("a dry run does not foresee the refusal: %+v", preview)
		}
		wantProblems(t, r.submitWith(broken, service.WriteOptions{AcceptProblems: true}), "unknown-recipient refused@example.com n1")

		r.setPolicy("aliases", dict.IgnoreProblems)
		wantProblems(t, r.submit(alias("ignored@example.com", "z@example.com")))
		wantProblems(t, r.submit(&tables.AlterTable{Command: &fsm.Drop{Table: "unused"}}))
		wantProblems(t, r.submit(&tables.AlterTable{Command: &fsm.Drop{Table: "access"}}), "missing-table n1")
		wantProblems(t, r.submit(&tables.AlterTable{Command: &fsm.Create{Table: "access", Type: dict.TypeHash}}))
	})
}

// TestChange_OlderProblems ensures that a change is blamed only for what it causes, even if it touches an entry that has a problem.
func TestChange_OlderProblems(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		r := startRelays(t, "")[0]
		r.node.Put("aliases", "team@example.com", "gone@example.com, sales@example.com")
		r.node.Put("aliases", "all@example.com", "team@example.com")
		r.node.Put("access", "*.spam.test", "REJECT")
		r.setPolicy("aliases", dict.RefuseProblems)
		wantProblems(t, r.submit(alias("new@example.com", "ann@example.com")))
		wantProblems(t, r.submit(alias("sales@example.com", "bob@example.com")))
		wantProblems(t, r.submit(alias("team@example.com", "gone@example.com, sales@example.com, ann@example.com")))
		wantProblems(t, r.submit(&tables.WriteEntry{Table: "access", Key: []byte("*.spam.test"), Value: []byte("DISCARD")}))

		problems := r.refusal(alias("team@example.com", "gone@example.com, typo@example.com")).Review.Problems
		if text := fmt.Sprint(problems); !strings.Contains(text, "typo@") || strings.Contains(text, "gone@") {
			t.Errorf("a second mistake in the entry: %+v", problems)
		}
	})
}

// TestChange_Unseen ensures that the log has the problems that no person is shown: those of a job, and those in another domain.
func TestChange_Unseen(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		r := startRelays(t, "")[0]
		wantLogLines := func(count int) {
			t.Helper()
			if log := r.log.String(); strings.Count(log, "\n") != count || strings.Count(log, "problems=1\n") != count || strings.Contains(log, "@") {
				t.Errorf("want %d lines about one problem, without keys:\n%s", count, log)
			}
		}
		r.submit(alias("a@example.com", "x@example.com"))
		r.as(auth.Job()).submit(alias("b@example.com", "ann@example.com"))
		wantLogLines(0)
		r.as(auth.Job()).submit(alias("c@example.com", "y@example.com"))
		wantLogLines(1)

		r.setPolicy("recipients", dict.RefuseProblems)
		if refusal := r.asDelegate().refusal(removeRecipient("bob@example.com")); strings.Contains(fmt.Sprint(refusal, refusal.Review), "partner") {
			t.Errorf("a delegate learns of another domain: %v", refusal)
		}
		r.setPolicy("recipients", dict.WarnOfProblems)
		wantProblems(t, r.asDelegate().submit(removeRecipient("bob@example.com")))
		wantLogLines(2)
	})
}

// TestChange_BelowTemporary ensures that a permanent value is checked when it is written, although a temporary one still hides it.
func TestChange_BelowTemporary(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		r := startRelays(t, "")[0]
		holiday := alias("sales@example.com", "bob@example.com")
		holiday.Expires = time.Now().Add(time.Hour)
		r.submit(holiday)
		entries := opstest.Pairs("partner@other.example", "bob@example.com", "sales@example.com", "typo@example.com")
		wantProblems(t, r.submit(&tables.ImportTable{Table: "aliases", Entries: entries}), "unknown-recipient sales@example.com n1")
	})
}

// TestChange_Race ensures that the policy "refuse" holds against a recipient that is removed during the check, and that a table that
// changes during every check delays a sound change only a few times.
func TestChange_Race(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		// The check has to ask the other node about its file.
		relays := startRelays(t, "virtual_alias_maps = proxy:raft:aliases texthash:$config_directory/virtual\n", noPostfix)
		other, r := relays[0], relays[1]
		other.write("virtual", "", 0o644)
		r.setPolicy("aliases", dict.RefuseProblems)
		other.beforeAnswers(sync.OnceFunc(func() {
			if _, err := other.node.Delete(t.Context(), "recipients", "ann@example.com"); err != nil {
				t.Error(err)
			}
		}))
		r.refusal(alias("new@example.com", "ann@example.com"))

		var writes atomic.Int64
		other.beforeAnswers(func() { other.node.Put("recipients", fmt.Sprintf("u%d@example.com", writes.Add(1)), "OK") })
		wantProblems(t, r.submit(alias("new@example.com", "bob@example.com")))
	})
}

// TestChange_SlowRelay ensures that a check holds a change up for at most two seconds, and says what it has left out. A dry run, the
// option ReviewCompletely and the policy "refuse" wait for the whole check.
func TestChange_SlowRelay(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		relays := startRelays(t, "virtual_alias_maps = proxy:raft:aliases texthash:$config_directory/chain\n", noPostfix)
		slow, r := relays[0], relays[1]
		slow.write("chain", "a@example.com b@example.com\nb@example.com c@example.com\nc@example.com gone@example.com\n", 0o644)
		slow.beforeAnswers(func() { time.Sleep(1200 * time.Millisecond) })

		began := time.Now()
		review := r.submit(alias("first@example.com", "a@example.com"))
		if took := time.Since(began); took.Round(time.Second) != 2*time.Second || review.Unchecked == 0 && len(review.Problems) == 0 {
			t.Errorf("after %v: %+v", took, review)
		}
		r.as(auth.Job()).submit(alias("synced@example.com", "a@example.com"))
		if log := r.log.String(); !strings.Contains(log, "unchecked=") {
			t.Errorf("a job does not log what was left out: %s", log)
		}
		wantProblems(t, r.dryRun(alias("second@example.com", "a@example.com")), "unknown-recipient second@example.com n1")
		complete := r.submitWith(alias("third@example.com", "a@example.com"), service.WriteOptions{ReviewCompletely: true})
		wantProblems(t, complete, "unknown-recipient third@example.com n1")
		r.setPolicy("aliases", dict.RefuseProblems)
		r.refusal(alias("second@example.com", "a@example.com"))
	})
}

// TestChange_Notices ensures that whoever relies on the check learns that it is incomplete, and that others are not told every time.
func TestChange_Notices(t *testing.T) {
	for name, test := range map[string]struct {
		mainCFs []string
		atFirst int
	}{
		"no relay":         {mainCFs: []string{noPostfix}, atFirst: 1},
		"an unknown relay": {mainCFs: []string{"", unreadable}},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				r := startRelays(t, test.mainCFs...)[0]
				r.as(auth.Job()).submit(alias("a@example.com", "ann@example.com"))
				wantNotices(t, r.submit(&tables.AlterTable{Command: &fsm.Create{Table: "new", Type: dict.TypeHash}}), 0)
				wantNotices(t, r.submit(alias("b@example.com", "ann@example.com")), test.atFirst)
				wantNotices(t, r.submit(alias("c@example.com", "ann@example.com")), 0)
				wantNotices(t, r.dryRun(alias("d@example.com", "ann@example.com")), 1)
				r.setPolicy("aliases", dict.RefuseProblems)
				wantNotices(t, r.submit(alias("d@example.com", "ann@example.com")), 1)
			})
		})
	}
}

// TestChange_Preview ensures that a dry run lists twenty entries, and traces mail on a relay where the change matters.
func TestChange_Preview(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		r := startRelays(t, "virtual_alias_maps =\n", "")[0]
		review := r.dryRun(alias("sales@example.com", "bob@example.com"))
		wantNotices(t, review, 0)
		preview := review.Preview
		if !preview.AffectsMail || preview.Refused != "" || len(preview.Entries) != 1 || len(preview.Routes) != 1 {
			t.Fatalf("%+v", preview)
		}
		if traced := preview.Routes[0]; !strings.Contains(traced.Before, "ann@") || !strings.Contains(traced.After, "bob@") {
			t.Errorf("%+v", traced)
		}
		routes := r.dryRun(alias("sales@example.com", "ann@example.com,")).Preview.Routes
		if len(routes) != 1 || routes[0].Before != routes[0].After || routes[0].Before == "" {
			t.Errorf("a change without effect: %+v", routes)
		}
		routes = r.asDelegate().dryRun(removeRecipient("bob@example.com")).Preview.Routes
		if len(routes) != 1 || routes[0].Address != "bob@example.com" {
			t.Errorf("a delegate sees %+v", routes)
		}

		var pairs []string
		for i := range 23 {
			pairs = append(pairs, fmt.Sprintf("k%02d", i), "v")
		}
		preview = r.dryRun(&tables.ImportTable{Table: "unused", Entries: opstest.Pairs(pairs...)}).Preview
		if preview.AffectsMail || len(preview.Entries) != 20 || preview.MoreEntries != 3 {
			t.Errorf("%+v", preview)
		}
	})
}

// TestChange_LaggingNode ensures that a follower reports no problem with a recipient that the leader has just accepted.
func TestChange_LaggingNode(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		relays := startRelays(t, "", "")
		leader := relays[0].cluster.Leader()
		follower := relays[slices.IndexFunc(relays, func(r relay) bool { return r.node != leader })]
		for i, policy := range []dict.ProblemPolicy{dict.WarnOfProblems, dict.RefuseProblems} {
			follower.setPolicy("aliases", policy)
			address := fmt.Sprintf("new%d@example.com", i)
			leader.Put("recipients", address, "OK")
			wantProblems(t, follower.submit(alias("sales@example.com", address)))
		}
	})
}

// TestChange_DropOfPasswords ensures that the drop of a table is a problem even if its entries are not checked.
func TestChange_DropOfPasswords(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		r := startRelays(t, "smtp_sasl_password_maps = proxy:raft:unused\n")[0]
		wantProblems(t, r.submit(&tables.AlterTable{Command: &fsm.Drop{Table: "unused"}}), "missing-table n1")
	})
}

package fallbacks_test

// A fallback copy answers while its SQL server is down, but not while that server refuses Postfix's login. Keeper.IsLoginRefused tells the
// two apart, by these rules:
//
//  1. The login is refused once the server has refused it to an agent. A new password counts as refused until the agent has tested it.
//  2. The refusal ends when the server answers Postfix with that login.
//  3. That answer counts for only 65 minutes if the server keeps refusing the reader, which is the node that fills the copy.
//
// Keeper.MustAvoid is another question: whether the agent's own lookups, such as those of "postraft route", must stay away from the server.
// The tests run on a simulated clock. In them, c.use has what Postfix's lookups have shown, and c.isLoginRefused is the state of the reader.

import (
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"postraft/dict/fallback"
	"postraft/ops/api"
	"postraft/ops/source"
	"postraft/ops/source/dbsettings"
	"postraft/ops/source/fallbacks"
	"postraft/proxy"
)

// refuseNow reports that the server has just refused Postfix's login to an agent.
func (l *fakeLogins) refuseNow() {
	l.change(func() { l.refusedSince = time.Now() })
}

// TestRefusal_WhoseLogin ensures that only a refusal of Postfix's login counts, and not one of the reader's own account.
func TestRefusal_WhoseLogin(t *testing.T) {
	withKeeper(t, func(keeper *fallbacks.Keeper, c *cluster) {
		c.isLoginRefused.Store(true)
		if keeper.IsLoginRefused("copy") || keeper.IsAnyLoginRefused() || keeper.IsRefusedFor(table) {
			t.Error("the reader's login counts as that of Postfix")
		}

		c.isLoginRefused.Store(false)
		c.logins.refuseNow()
		if !keeper.IsLoginRefused("copy") || !keeper.IsAnyLoginRefused() || !keeper.IsRefusedFor(table) || !keeper.MustAvoid(table) {
			t.Error("the refusal of Postfix's login is ignored")
		}
	})
}

// TestRefusal_UntestedPassword ensures that a new password counts as refused, but does not keep the agent's own lookups from the server.
func TestRefusal_UntestedPassword(t *testing.T) {
	withKeeper(t, func(keeper *fallbacks.Keeper, c *cluster) {
		c.logins.change(func() { c.logins.isUntested = true })
		c.use.Store(&proxy.CopyUse{LastAnswer: time.Now()})
		if !keeper.IsLoginRefused("copy") {
			t.Error("the account is unprotected until the test of the new password")
		}
		if keeper.MustAvoid(table) {
			t.Error("the server is avoided, although no login has failed")
		}
	})
}

// TestRefusal_EndsWithAnswer checks rule 2. The answer may be in any table with the same login, but must come after the refusal.
func TestRefusal_EndsWithAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answeredAt := map[string]time.Time{} // by raft table
		parts := partsWithCopies(map[string]source.Source{
			"copy":        sourceOnHost(t, table, "db.test"),
			"same-login":  sourceOnHost(t, "mysql:/aliases.cf", "db.test"),
			"other-login": sourceOnHost(t, "mysql:/sasl.cf", "db.test"),
		})
		parts.useOf = func(c fallback.Copy) proxy.CopyUse { return proxy.CopyUse{LastAnswer: answeredAt[c.RaftTable]} }
		parts.logins.sharedWith = []string{"same-login"}
		keeper := newKeeper(parts)
		keeper.Refresh()

		answeredAt["copy"] = time.Now()
		time.Sleep(time.Second)
		parts.logins.refuseNow()
		time.Sleep(time.Second)
		answeredAt["other-login"] = time.Now()
		if !keeper.IsLoginRefused("copy") {
			t.Error("an earlier answer, or one with another login, has ended the refusal")
		}

		answeredAt["same-login"] = time.Now()
		time.Sleep(24 * time.Hour)
		if keeper.IsLoginRefused("copy") {
			t.Error("the refusal still counts after an answer")
		}
	})
}

// TestRefusal_SurvivingConnection checks rule 3. Postfix's connection has survived a change of the password, and got one more answer.
func TestRefusal_SurvivingConnection(t *testing.T) {
	withKeeper(t, func(keeper *fallbacks.Keeper, c *cluster) {
		c.isLoginRefused.Store(true)
		c.logins.refuseNow()
		time.Sleep(time.Second)
		c.use.Store(&proxy.CopyUse{LastAnswer: time.Now()})

		time.Sleep(time.Hour)
		if keeper.IsLoginRefused("copy") {
			t.Error("the refusal counts again, although the reader may only be remembering it")
		}
		time.Sleep(10 * time.Minute)
		if !keeper.IsLoginRefused("copy") {
			t.Error("the copy still answers, although the reader has been refused again")
		}
	})
}

// TestRefusal_InStatus ensures that the status has one warning with the table and the remedy, from the first deferral to the next answer.
func TestRefusal_InStatus(t *testing.T) {
	withKeeper(t, func(keeper *fallbacks.Keeper, c *cluster) {
		warnings := func() []string {
			var status api.Status
			keeper.AddTo(&status)
			return status.Warnings
		}
		c.logins.refuseNow()
		if got := warnings(); len(got) != 0 {
			t.Errorf("before any lookup, the warnings are %q", got)
		}

		deferredAt := time.Now()
		c.use.Store(&proxy.CopyUse{FailingSince: deferredAt, LastUsed: deferredAt, LastLoginDeferral: deferredAt})
		got := warnings()
		if len(got) != 1 {
			t.Fatalf("after a deferral, the warnings are %q", got)
		}
		for _, want := range []string{table, "mail is deferred", "postfix reload"} {
			if !strings.Contains(got[0], want) {
				t.Errorf("%q lacks %q", got[0], want)
			}
		}

		time.Sleep(time.Second)
		c.use.Store(&proxy.CopyUse{LastAnswer: time.Now(), LastUsed: deferredAt, LastLoginDeferral: deferredAt})
		if got := warnings(); len(got) != 0 {
			t.Errorf("after an answer, the warnings are %q", got)
		}
	})
}

// TestRefusal_LastAttempt ensures that the warning says when the login was last tried, and how to make the agent try it again.
func TestRefusal_LastAttempt(t *testing.T) {
	at := time.Date(2026, time.March, 4, 10, 5, 0, 0, time.Local)
	for want, attempt := range map[string]dbsettings.Attempt{
		`\(last tried at 2026-03-04 10:05:00\).*run: postraft source sync boxes;`: {At: at, SyncedTable: "boxes"},
		`\(last tried at 2026-03-04 10:05:00\).*add an empty line to /boxes.cf;`:  {At: at, EditedFile: "/boxes.cf"},
		`boxes.cf, so mail is deferred.*run: postraft source sync boxes;`:         {SyncedTable: "boxes"},
	} {
		withKeeper(t, func(keeper *fallbacks.Keeper, c *cluster) {
			c.logins.refuseNow()
			c.logins.change(func() { c.logins.lastAttempt = attempt })
			c.use.Store(&proxy.CopyUse{LastLoginDeferral: time.Now()})
			var status api.Status
			keeper.AddTo(&status)
			if got := strings.Join(status.Warnings, "\n"); !regexp.MustCompile(want).MatchString(got) {
				t.Errorf("%q does not match %q", got, want)
			}
		})
	}
}

// TestRefusal_NoPromise ensures that the status stops saying "mail to existing recipients is accepted" once the login is refused.
func TestRefusal_NoPromise(t *testing.T) {
	withKeeper(t, func(keeper *fallbacks.Keeper, c *cluster) {
		impactOfFailingSync := func() api.Impact {
			var status api.Status
			origin := api.Origin{Kind: api.OriginDatabase}
			status.AddWarning(api.Warning{Kind: api.WarnTask, Table: "copy", Origin: origin, Impact: api.ImpactOutdated})
			keeper.AddTo(&status)
			return status.TypedWarnings[0].Impact
		}
		if got := impactOfFailingSync(); got != api.ImpactOutdated {
			t.Errorf("in an outage, the impact is %q", got)
		}
		c.logins.refuseNow()
		if got := impactOfFailingSync(); got != api.ImpactUnknown {
			t.Errorf("with a refused login, the impact is %q", got)
		}
	})
}

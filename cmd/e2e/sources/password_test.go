package sources

// This file changes the password of Postfix's account on a MariaDB server. A migrated relay must then defer mail as a plain Postfix of the
// same version does, and must not fail more logins. Its copies must answer again once the change is complete.

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// A passwordSite has a migrated relay and a plain one, with seven tables that share one account.
type passwordSite struct {
	*hostingSite
	relay   *mailRelay
	plain   *mailRelay
	mariaDB hostingMariaDB
	queries map[string]string
}

// passwordSiteCopies is how many of those tables have a fallback copy.
const passwordSiteCopies = 4

func startPasswordSite(t *testing.T) *passwordSite {
	s := &passwordSite{hostingSite: startPanelSite(t, "mysql", fixedRandom()), queries: panelQueries("mysql")}
	s.mariaDB = s.server.(hostingMariaDB)
	s.mariaDB.Exec("SET GLOBAL max_password_errors = 1000") // The failures of the two relays together would lock the account.

	// Only with "proxy:" does plain Postfix share one connection among its daemons, as a migrated relay does.
	settings := "virtual_mailbox_domains = proxy:" + s.table("domains") + "\nvirtual_alias_maps = proxy:" + s.table("aliases")
	for i := range passwordSiteCopies {
		name := fmt.Sprint("aliases", i)
		s.queries[name] = fmt.Sprint(s.queries["aliases"], " LIMIT ", i+1)
		settings += " proxy:" + s.table(name)
	}
	s.writeFiles(t, s.server, s.queries)
	s.plain = s.startRelay(defaultAliasDomains, settings+"\n")
	s.relay = s.startRelay(defaultAliasDomains, settings+"\n")
	s.startCluster(1, []*mailRelay{s.relay})
	s.relay.Adopt()
	awaitCurrentCopies(t, s.relay.Agent, passwordSiteCopies)
	return s
}

func (s *passwordSite) knownAddress() string {
	return s.data.addressOf(s.data.users[0])
}

func (s *passwordSite) status() string {
	out, _ := s.relay.Agent.Command("", "status")
	return out
}

// awaitRefusal waits until the server has refused a login to the agent.
func (s *passwordSite) awaitRefusal() {
	testkit.Eventually(s.t, "the agent's login is refused", func() error {
		if out := s.status(); !strings.Contains(out, "Access denied") {
			return errors.New(out)
		}
		return nil
	})
}

// awaitNewPassword waits until the new password in each file has passed the agent's test, because the copy of a table does not answer
// before that. The agent may notice the edits in different checks, so one file does not stand for the others.
func (s *passwordSite) awaitNewPassword() {
	for name := range s.queries {
		passed := "file=" + s.file(name) + " settings=[password]"
		testkit.Eventually(s.t, "the agent has the new password for "+name, func() error { return s.relay.Agent.Said(passed) })
	}
}

// failedLoginsOf restarts a relay, so that it has no connection and avoids no host. It then sends two messages, which must be deferred, and
// returns the number of logins that have failed for them.
func (s *passwordSite) failedLoginsOf(relay *mailRelay) int {
	s.t.Helper()
	relay.Restart()
	before := abortedConnects(s.t, s.mariaDB.admin)
	relay.wantOutcome(kit.Deferred, s.knownAddress())
	relay.wantOutcome(kit.Deferred, s.unknownAddress())
	return abortedConnects(s.t, s.mariaDB.admin) - before
}

// wantDeferrals ensures that the migrated relay fares like the plain one, and that status and route explain why.
func (s *passwordSite) wantDeferrals() {
	s.t.Helper()
	migrated := s.failedLoginsOf(s.relay)
	plain := s.failedLoginsOf(s.plain)
	s.t.Logf("two messages have caused %d failed logins, and %d with plain Postfix", migrated, plain)
	if migrated == 0 || migrated > plain {
		s.t.Error("the migrated relay must try the login, but not more often than plain Postfix")
	}

	out := s.status()
	if !strings.Contains(out, "refuses Postfix's login") || !strings.Contains(out, "postfix reload") {
		s.t.Errorf("the status does not explain the deferrals:\n%s", out)
	}
	if strings.Contains(out, "copies answer") {
		s.t.Errorf("the status says that the copies answer:\n%s", out)
	}

	trace, _ := s.relay.Agent.Command("", "route", s.knownAddress())
	if !strings.Contains(trace, "refuses Postfix's login") || strings.Contains(trace, "was answered") {
		s.t.Errorf("route must report the refused login, and no answer of a copy:\n%s", trace)
	}
}

// wantRecovery reloads Postfix, and stops the server as soon as that has answered. The copies must answer in its place. No row
// changes meanwhile, because the syncs may not have resumed yet, and the copies would then be behind.
func (s *passwordSite) wantRecovery() {
	s.t.Helper()
	s.relay.Reload()
	testkit.Eventually(s.t, "the server answers", func() error { return s.relay.send(s.knownAddress(), "250") })
	if out := s.status(); strings.Contains(out, "refuses Postfix's login") {
		s.t.Errorf("the status still reports the refusal:\n%s", out)
	}
	s.server.stop()
	s.relay.wantOutcome(kit.Delivered, s.knownAddress())
}

// TestPassword_ServerFirst changes the password on the server, and only later in Postfix's files.
func TestPassword_ServerFirst(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	s := startPasswordSite(t)
	s.account.password = "second"
	s.mariaDB.setPassword(s.account)
	s.mariaDB.Exec("KILL USER " + s.account.name)
	s.awaitRefusal()
	s.wantDeferrals()

	s.writeFiles(t, s.server, s.queries)
	s.awaitNewPassword()
	s.wantRecovery()
}

// TestPassword_FilesFirst gives Postfix the new password before the server has it. The agent does not repeat its refused test in time, so
// only Postfix's own lookups show that the change is complete.
func TestPassword_FilesFirst(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	s := startPasswordSite(t)
	s.account.password = "second"
	s.writeFiles(t, s.server, s.queries)
	s.awaitRefusal()
	s.wantDeferrals()

	s.mariaDB.setPassword(s.account)
	s.wantRecovery()
}

// TestPassword_LockedAccount ensures that a change which is made while the account is locked takes effect as soon as Postfix can log in.
func TestPassword_LockedAccount(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	s := startPasswordSite(t)
	s.mariaDB.Exec("ALTER USER "+s.account.name+" ACCOUNT LOCK", "KILL USER "+s.account.name)
	s.awaitRefusal()
	inNewDomain := s.addDomain()
	s.server.store(s.data.hosting)
	s.wantDeferrals()
	s.relay.wantOutcome(kit.Deferred, inNewDomain)

	s.mariaDB.Exec("ALTER USER " + s.account.name + " ACCOUNT UNLOCK")
	s.relay.Restart()
	s.relay.wantOutcome(kit.Delivered, inNewDomain)

	// That answer has shown the copies to be behind, which only a sync ends.
	syncOnAllReaders(t, s.relay.Agent)
	awaitCurrentCopies(t, s.relay.Agent, passwordSiteCopies)
	s.wantRecovery()
}

package sources

// This file changes the password of Postfix's account on a MariaDB server that locks it after five failed logins. The relay has more
// tables than that, and must pause their lookups in time.

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"postraft/dict/testkit"
)

// A passwordSite is a migrated relay with seven tables that share one account.
type passwordSite struct {
	*hostingSite
	relay   *mailRelay
	mariaDB hostingMariaDB
	queries map[string]string
}

func startPasswordSite(t *testing.T) *passwordSite {
	const copies = 4
	s := &passwordSite{hostingSite: startPanelSite(t, "mysql", fixedRandom()), queries: panelQueries("mysql")}
	s.mariaDB = s.server.(hostingMariaDB)
	aliasMaps := "virtual_alias_maps = proxy:" + s.table("aliases")
	for i := range copies {
		name := fmt.Sprint("aliases", i)
		s.queries[name] = fmt.Sprint(s.queries["aliases"], " LIMIT ", i+1)
		aliasMaps += " proxy:" + s.table(name)
	}
	s.writeFiles(t, s.server, s.queries)
	s.relay = s.startRelay(defaultAliasDomains, aliasMaps+"\n")
	s.startCluster(1, []*mailRelay{s.relay})
	s.relay.adopt()
	awaitCurrentCopies(t, s.relay.agent, copies)
	return s
}

func (s *passwordSite) status() string {
	out, _ := s.relay.agent.Command("", "status")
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

// wantPause sends two messages, for which at most the given number of lookups may reach the server, besides one for each minute since start.
func (s *passwordSite) wantPause(lookups int, start time.Time) {
	s.t.Helper()
	before := abortedConnects(s.t, s.mariaDB.admin)
	s.relay.wantOutcome(delivered, s.data.addressOf(s.data.users[0]))
	s.relay.wantOutcome(deferred, s.unknownAddress())
	failed := abortedConnects(s.t, s.mariaDB.admin) - before
	out := s.status()
	minutes := int(time.Since(start).Minutes())

	const loginsPerLookup = 2 // Newer versions of Postfix try a single host twice.
	s.t.Logf("two messages have caused %d failed logins", failed)
	if limit := loginsPerLookup * (lookups + minutes); failed > limit {
		s.t.Errorf("at most %d may fail", limit)
	}
	if minutes == 0 && !strings.Contains(out, "end the pause with: postfix reload") {
		s.t.Errorf("the status does not explain the pause:\n%s", out)
	}
}

// wantRecovery reloads Postfix. The server can then answer only if the account is not locked.
func (s *passwordSite) wantRecovery() {
	s.relay.postfix.Control("reload")
	s.awaitServerAnswers(s.relay)
	if out := s.status(); strings.Contains(out, "paused") {
		s.t.Errorf("the pause continues:\n%s", out)
	}
}

// TestPassword_ServerFirst ensures that the account survives if the files get the new password later, and Postfix is reloaded later still.
func TestPassword_ServerFirst(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	s := startPasswordSite(t)
	s.account.password = "second"
	s.mariaDB.setPassword(s.account)
	s.relay.restartPostfix()
	s.mariaDB.exec("KILL USER " + s.account.name)
	s.awaitRefusal()
	start := time.Now()
	s.wantPause(2, start)

	s.writeFiles(t, s.server, s.queries)
	testkit.Eventually(t, "the agent has the new password", func() error { return s.relay.agent.Said("new settings have passed their test") })
	s.wantPause(0, start)
	s.wantRecovery()
}

// TestPassword_FilesFirst ensures that the account survives if Postfix gets the new password before the server does.
func TestPassword_FilesFirst(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	s := startPasswordSite(t)
	s.account.password = "second"
	s.writeFiles(t, s.server, s.queries)
	s.awaitRefusal()
	s.relay.restartPostfix()
	s.wantPause(2, time.Now())

	s.mariaDB.setPassword(s.account)
	s.wantRecovery()
}

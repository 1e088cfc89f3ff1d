package sourcesync_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/ops/source/internal/conn"
	"postraft/ops/tables"
	"postraft/proxy/copylag"
)

// awaitSyncState waits until the syncs of a table are in a state on all nodes.
func (s *site) awaitSyncState(name string, want copylag.SyncState) {
	s.Helper()
	testkit.Within(s.T, 3*time.Minute, fmt.Sprintf("the syncs of %s are in the state %v", name, want), func() error {
		for _, node := range s.Nodes {
			if got := s.agent(node).SyncState(name); got != want {
				return fmt.Errorf("they are in the state %v", got)
			}
		}
		return nil
	})
}

// failQueries makes the queries fail that contain a text.
func (s *site) failQueries(text string, err error) {
	s.server.Intercept(func(_ context.Context, query string) error {
		if strings.Contains(query, text) {
			return err
		}
		return nil
	})
}

// TestSyncState ensures that an emptied table counts as held, and a table that cannot be read or stored as failing.
func TestSyncState(t *testing.T) {
	simulateDatabase(t, 2, func(s *site) {
		s.define("aliases", "db1", aliasDump)
		s.define("boxes", "db1", mailboxDump)
		s.startAll()
		s.awaitSyncState("aliases", copylag.Working)

		for _, err := range []error{errors.New("there is no such table"), conn.ErrRowTooLarge} {
			s.failQueries("alias", err)
			s.awaitSyncState("aliases", copylag.Failing)
			time.Sleep(time.Minute)
			s.awaitSyncState("aliases", copylag.Failing)
			s.awaitSyncState("boxes", copylag.Working)
			s.server.Intercept(nil)
			s.awaitSyncState("aliases", copylag.Working)
		}

		s.server.Delete("alias", "")
		s.awaitSyncState("aliases", copylag.Held)
		s.server.Stop()
		s.awaitSyncState("aliases", copylag.Failing)
	})
}

// TestIsLookupDenied ensures that a denial counts only if Postfix's own query gets it, and only for that table and login.
func TestIsLookupDenied(t *testing.T) {
	simulateDatabase(t, 2, func(s *site) {
		s.define("aliases", "db1", aliasQuery+"\n"+aliasDump)
		s.define("boxes", "db1", mailboxQuery)
		s.startAll()
		login := s.tables["aliases"].Source.Login()
		wantDenied := func(want ...string) {
			s.Helper()
			time.Sleep(2 * time.Minute) // This is longer than the pause after a failed sync.
			for _, node := range s.Nodes {
				for name := range s.tables {
					coordinator := s.agent(node).coordinator
					if got := coordinator.IsLookupDenied(name, login); got != slices.Contains(want, name) {
						s.Errorf("whether %s is denied: %v, want only %v", name, got, want)
					}
					if coordinator.IsLookupDenied(name, "another login") {
						s.Errorf("%s is denied for another login", name)
					}
				}
			}
		}
		wantDenied()
		s.failQueries("SELECT address, goto", conn.ErrNoPrivilege)
		wantDenied()
		s.awaitSyncState("aliases", copylag.Failing)
		s.failQueries("alias", errors.New("there is no such table"))
		wantDenied()
		s.failQueries("alias", conn.ErrNoPrivilege)
		wantDenied("aliases")
		s.failQueries("mailbox", conn.ErrNoPrivilege)
		wantDenied("boxes")
		s.server.Intercept(nil)
		wantDenied()
	})
}

// TestIsFenced ensures that only an operator's sync fences a database, for all its tables and on all nodes, and only while no host is up.
func TestIsFenced(t *testing.T) {
	simulateDatabase(t, 2, func(s *site) {
		s.define("aliases", "db1 db2", aliasQuery+"\n"+aliasDump)
		s.define("boxes", "db1 db2", mailboxQuery)
		s.startAll()
		s.awaitNoneStale()
		wantFenced := func(want bool) {
			s.Helper()
			time.Sleep(30 * time.Second) // This is longer than the pause after a failed sync.
			for _, node := range s.Nodes {
				for name := range s.tables {
					if got := s.agent(node).coordinator.IsFenced(name); got != want {
						s.Errorf("whether %s is fenced on %s: %v, want %v", name, node.Name(), got, want)
					}
				}
			}
		}
		failToSync := func(options tables.ImportOptions) {
			s.Helper()
			follower := s.agent(s.Followers()[0])
			if _, err := follower.Sync(s.Context(), follower.service, "aliases", options, new(atomic.Int64)); err == nil {
				s.Fatal("the sync has succeeded")
			}
		}

		s.failQueries("", conn.ErrNoPrivilege)
		s.replica.Stop()
		failToSync(tables.ImportOptions{NewVersion: true})
		wantFenced(false)

		s.server.Stop()
		failToSync(tables.ImportOptions{NewVersion: true, DryRun: true})
		failToSync(tables.ImportOptions{})
		wantFenced(false)
		failToSync(tables.ImportOptions{NewVersion: true})
		wantFenced(true)

		s.server.Start()
		wantFenced(false)
	})
}

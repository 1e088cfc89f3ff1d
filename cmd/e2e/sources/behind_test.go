package sources

// These tests stop the syncs of a relay while its server keeps working. The copies must then not answer, until a sync has succeeded.

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
)

// A lagSite has a migrated relay. Its table "domains" has a fallback copy. So has "boxes" with PostgreSQL, and with MariaDB a source.
type lagSite struct {
	*hostingSite
	relay  *mailRelay
	agents []*kit.Agent
	copies int    // the number of fallback copies
	known  string // an address that exists from the start
}

func startLagSite(t *testing.T, kind string, voters int) *lagSite {
	s := &lagSite{hostingSite: startHostingSite(t, kind, plainLayout(), newFixedHosting())}
	s.addTables(map[string]string{
		"domains": "SELECT 1 FROM zone WHERE name = '%s' LIMIT 1",
		"boxes":   "SELECT address FROM person WHERE address = '%s'",
	}, 50)
	s.relay = startHostingRelay(t, "relay_domains = proxy:"+s.table("domains")+"\nrelay_recipient_maps = proxy:"+s.table("boxes")+"\n")
	s.agents = startAgentsFor(t, voters, []*mailRelay{s.relay})
	s.relay.Adopt()
	s.copies = 1
	if kind == "pgsql" && kit.PostfixIsBefore(t, 3, 8) {
		s.copies = 2 // Such a Postfix asks in LATIN1, so the table "boxes" cannot become a source either.
	}
	awaitCurrentCopies(t, s.relay.Agent, s.copies)
	s.known = s.data.addressOf(s.data.users[0])
	s.relay.wantOutcome(kit.Delivered, s.known)
	return s
}

// addUser adds a recipient on the server, and returns its address.
func (s *lagSite) addUser() string {
	address := s.data.addUserTo(s.data.domains[0], "newcomer")
	s.server.store(s.data.hosting)
	return address
}

// awaitBehind waits until the forecast of the status has an obstacle for exactly the given tables, which must be sorted.
func (s *lagSite) awaitBehind(names ...string) {
	s.t.Helper()
	s.relay.Agent.AwaitStatus(fmt.Sprint("these copies are behind: ", names), func(status api.Status) error {
		var behind []string
		for _, dependency := range status.Dependencies {
			for _, obstacle := range dependency.Obstacles {
				if strings.Contains(obstacle.Reason, "is behind the server") {
					name := strings.TrimSuffix(filepath.Base(strings.TrimPrefix(obstacle.Table, "raft:")), ".cf")
					behind = append(behind, name)
				}
			}
		}
		slices.Sort(behind)
		if !slices.Equal(behind, names) {
			return fmt.Errorf("the dependencies are %+v", status.Dependencies)
		}
		return nil
	})
}

// awaitNoneBehind waits until the copies of some relays would answer in an outage. After a failure, that can take until the next sync.
func awaitNoneBehind(relays []*mailRelay) {
	for _, relay := range relays {
		relay.Agent.AwaitStatus("no copy is behind", func(status api.Status) error {
			if warnings := strings.Join(status.Warnings, "\n"); strings.Contains(warnings, "is behind its server") {
				return errors.New(warnings)
			}
			return nil
		})
	}
}

// awaitStatusText waits until "postraft status" prints a text, with or without the agent.
func (s *lagSite) awaitStatusText(text string) {
	s.t.Helper()
	testkit.Eventually(s.t, "the status says: "+text, func() error {
		output, _ := s.relay.Agent.Command("", "status")
		if !strings.Contains(strings.Join(strings.Fields(output), " "), text) {
			return errors.New(output)
		}
		return nil
	})
}

// wantRecovery waits for a sync with a server that works, and ensures that the copies answer in the next outage.
func (s *lagSite) wantRecovery(addresses ...string) {
	s.t.Helper()
	s.relay.Restart() // Otherwise Postfix avoids a failed host for a minute.
	s.relay.wantOutcome(kit.Delivered, addresses...)
	syncOnAllReaders(s.t, s.relay.Agent)
	awaitCurrentCopies(s.t, s.relay.Agent, s.copies)
	s.awaitBehind()
	s.server.stop()
	s.relay.Restart()
	s.relay.wantOutcome(kit.Delivered, addresses...)
}

// TestBehind_Contradicted ensures that a contradicted copy answers neither the agent, nor the standby, nor the next agent.
func TestBehind_Contradicted(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	s := startLagSite(t, "mysql", 2)
	s.agents[1].End(syscall.SIGTERM)
	s.awaitStatusText("no contact with a leader")
	added := s.addUser()
	s.relay.wantOutcome(kit.Delivered, added)
	s.awaitBehind("boxes")
	s.awaitStatusText("it will not answer in an outage")
	lastSync := s.lastSyncInStatus()

	s.server.stop()
	s.relay.wantOutcome(kit.Deferred, s.known)
	s.awaitStatusText("it does not answer, and mail is deferred")
	output, _ := s.relay.Agent.Command("", "status", "--check")
	if strings.Contains(output, "mail to existing recipients is accepted") || !strings.Contains(output, "is behind its server") {
		t.Errorf("the status promises too much:\n%s", output)
	}

	s.relay.Agent.End(syscall.SIGKILL)
	s.awaitStatusText("these copies are behind")
	s.relay.wantOutcome(kit.Deferred, s.known)

	s.relay.Agent.Start()
	s.awaitStatusText("is behind its server")
	s.relay.awaitFrontEnd()
	s.relay.wantOutcome(kit.Deferred, s.known)
	if afterRestart := s.lastSyncInStatus(); !afterRestart.Equal(lastSync) {
		t.Errorf("the last sync was at %v, and after a restart at %v", lastSync, afterRestart)
	}

	s.server.Start()
	s.agents[1].Start()
	s.relay.Agent.AwaitReady(2)
	s.wantRecovery(s.known, added)
}

// lastSyncInStatus returns the time in the warning about a copy that is behind.
func (s *lagSite) lastSyncInStatus() time.Time {
	s.t.Helper()
	status, err := s.relay.Agent.Status()
	kit.Must(s.t, err)
	warnings := strings.Join(status.Warnings, "\n")
	_, rest, _ := strings.Cut(warnings, "last synchronized at ")
	text, _, _ := strings.Cut(rest, ",")
	lastSync, err := time.ParseInLocation(time.DateTime, text, time.Local)
	if err != nil {
		s.t.Fatalf("no warning has the time of the last sync:\n%s", warnings)
	}
	return lastSync
}

// TestBehind_Standby ensures that the front end counts the two minutes itself, across reloads, and that the next agent knows the result.
func TestBehind_Standby(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	s := startLagSite(t, "mysql", 1)
	s.relay.Agent.End(syscall.SIGTERM)
	s.awaitStatusText("standby")
	s.relay.wantOutcome(kit.Delivered, s.known)
	for range 4 {
		time.Sleep(31 * time.Second) // This time is the subject of the test.
		s.relay.Reload()
		s.relay.wantOutcome(kit.Delivered, s.known)
	}
	s.awaitStatusText("these copies are behind")

	s.server.stop()
	s.relay.Restart()
	s.relay.wantOutcome(kit.Deferred, s.known)
	s.relay.Agent.Start()
	s.relay.Agent.AwaitReady(1)
	s.relay.awaitFrontEnd()
	s.awaitBehind("boxes", "domains")
	s.relay.wantOutcome(kit.Deferred, s.known)

	s.server.Start()
	s.wantRecovery(s.known)
}

// TestBehind_LostPrivilege ensures that a denied table defers mail at once and alone, whereas a missing table is an outage.
func TestBehind_LostPrivilege(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for _, kind := range []string{"mysql", "pgsql"} {
		t.Run(kind, func(t *testing.T) {
			s := startLagSite(t, kind, 1)
			admin := s.server.(interface{ Exec(...string) })
			account := s.account.name
			admin.Exec("ALTER TABLE person RENAME TO moved")
			s.awaitStatusText("not synchronized")
			s.relay.wantOutcome(kit.Delivered, s.known)
			admin.Exec("ALTER TABLE moved RENAME TO person")

			// The account's privilege on the whole database is replaced by privileges on single tables.
			admin.Exec("GRANT SELECT ON zone TO "+account, "GRANT SELECT ON person TO "+account)
			if kind == "mysql" {
				admin.Exec("REVOKE SELECT ON mail.* FROM "+account, "KILL USER "+account) // A session would keep it.
			} else {
				admin.Exec("REVOKE pg_read_all_data FROM " + account)
			}
			for name, sqlTable := range map[string]string{"boxes": "person", "domains": "zone"} {
				admin.Exec("REVOKE SELECT ON " + sqlTable + " FROM " + account)
				s.awaitBehind(name)
				s.relay.Restart()
				s.relay.wantOutcome(kit.Deferred, s.known)
				s.awaitStatusText("grant the privilege again")

				admin.Exec("GRANT SELECT ON " + sqlTable + " TO " + account)
				syncOnAllReaders(t, s.relay.Agent)
				s.awaitBehind()
			}
			s.wantRecovery(s.known)
		})
	}
}

package sources

// These tests stop the syncs of a relay while its server keeps working. A copy that may differ from it must then not answer.

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/proxy/copylag"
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

// lagRecords returns the records in the file that the agent shares with the front ends, by raft table.
func (s *lagSite) lagRecords() (map[string]copylag.Record, error) {
	content, err := os.ReadFile(s.lagPath())
	if err != nil {
		return nil, err
	}
	line, _, _ := bytes.Cut(content, []byte("\n"))
	var records map[string]copylag.Record
	err = json.Unmarshal(line, &records)
	return records, err
}

func (s *lagSite) lagPath() string {
	return filepath.Join(s.relay.Agent.Path("data"), copylag.FileName)
}

// checkUptime returns an error unless the server has been seen to answer in both tables, for at least some time.
func (s *lagSite) checkUptime(least time.Duration) error {
	records, err := s.lagRecords()
	if err != nil {
		return err
	}
	counted := 0
	for _, record := range records {
		if !record.LastAnswer.IsZero() && record.Uptime >= least {
			counted++
		}
	}
	if counted != 2 {
		return fmt.Errorf("the records are %+v", records)
	}
	return nil
}

// advanceUptime shortens the two minutes, by setting their clock in the shared file. A running front end adopts the greater time.
func (s *lagSite) advanceUptime(to time.Duration) {
	s.t.Helper()
	testkit.Eventually(s.t, "the clock is set", func() error {
		records, err := s.lagRecords()
		if err != nil {
			return err
		}
		if s.checkUptime(to) == nil {
			return nil
		}
		for table, record := range records {
			record.Uptime = max(record.Uptime, to)
			records[table] = record
		}
		line, err := json.Marshal(records)
		kit.Must(s.t, err)
		kit.Must(s.t, os.WriteFile(s.lagPath(), append(line, '\n'), 0o600))
		return s.checkUptime(to)
	})
}

// TestBehind_Standby ensures that the front end counts the two minutes itself, across reloads, and that the next agent knows the result.
func TestBehind_Standby(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	s := startLagSite(t, "mysql", 1)
	s.relay.Agent.End(syscall.SIGTERM)
	s.awaitStatusText("standby")
	s.relay.wantOutcome(kit.Delivered, s.known)
	testkit.Eventually(t, "the clock runs", func() error { return s.checkUptime(0) })

	// The last seconds pass in real time, and each lookup reaches a new front end.
	testkit.Eventually(t, "the two minutes are over", func() error {
		s.advanceUptime(117 * time.Second) // This is repeated, because a front end that writes at the same moment undoes it.
		s.relay.Reload()
		s.relay.wantOutcome(kit.Delivered, s.known)
		return s.checkUptime(2 * time.Minute)
	})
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
			if kind == "pgsql" {
				admin.Exec("REVOKE ALL ON SCHEMA public FROM PUBLIC") // The server then reports missing tables.
				s.awaitBehind("boxes", "domains")
				s.relay.Restart()
				s.relay.wantOutcome(kit.Deferred, s.known)
				s.wantFenceToEndDenial()
				admin.Exec("GRANT USAGE ON SCHEMA public TO PUBLIC")
			}
			s.wantRecovery(s.known)
		})
	}
}

// TestBehind_NoReloadAfterRecovery ensures that the status stops advising a reload once the restart stamp has cleared the cache of smtpd(8).
func TestBehind_NoReloadAfterRecovery(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	s := startLagSite(t, "pgsql", 1)
	admin := s.server.(interface{ Exec(...string) })
	account := s.account.name
	admin.Exec("GRANT SELECT ON person TO "+account, "REVOKE pg_read_all_data FROM "+account)
	s.awaitBehind("domains")
	s.relay.Restart()
	s.relay.wantOutcome(kit.Deferred, s.known)
	const advice = "Postfix has not reloaded since"
	s.relay.awaitWarning(advice, true)
	// The agent would miss an outage of less than a second. --wait-all makes it look at the lists of domains now.
	s.relay.Agent.Must("", "table", "create", "other")
	s.relay.changeEverywhere("put", "other", "key", "value")

	admin.Exec("GRANT SELECT ON zone TO " + account)
	syncOnAllReaders(t, s.relay.Agent)
	s.relay.awaitWarning(advice, false)
	s.relay.wantOutcome(kit.Delivered, s.known)
}

// wantFenceToEndDenial ensures that a lost privilege outlasts an outage, until an operator's sync has found the server down.
func (s *lagSite) wantFenceToEndDenial() {
	s.t.Helper()
	s.server.stop()
	s.relay.wantOutcome(kit.Deferred, s.known)
	if output, code := s.relay.Agent.Command("", "source", "sync", s.anySource()); code == 0 {
		s.t.Fatalf("the sync has succeeded: %s", output)
	}
	s.awaitBehind()
	s.relay.wantOutcome(kit.Delivered, s.known)
	s.server.Start()
}

// anySource returns the name of one of the raft tables that are synchronized from the database.
func (s *lagSite) anySource() string {
	return slices.Min(slices.Collect(maps.Keys(awaitReaders(s.t, s.relay.Agent))))
}

// TestBehind_Looks ensures that a relay without a quorum and without mail finds out by itself which copies are right. The first look takes
// 30 seconds to come; package sourcesync tests the rest on the simulated clock.
func TestBehind_Looks(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	s := startLagSite(t, "mysql", 2)
	s.agents[1].End(syscall.SIGTERM)
	s.awaitStatusText("no contact with a leader")
	s.relay.wantOutcome(kit.Delivered, s.known)
	testkit.Eventually(t, "the clock runs", func() error { return s.checkUptime(0) })
	testkit.Within(t, testkit.LongPatience, "the first look has refuted the clock", func() error {
		records, err := s.lagRecords()
		if err != nil {
			return err
		}
		for table, record := range records {
			if record.Evidence != (copylag.Evidence{}) {
				return fmt.Errorf("the record of %s is %+v", table, record)
			}
		}
		return nil
	})

	s.server.stop()
	s.relay.wantOutcome(kit.Delivered, s.known)

	s.server.Start()
	s.addUser()
	s.awaitBehind("boxes")
	s.server.stop()
	s.relay.Restart()
	s.relay.wantOutcome(kit.Deferred, s.known)
}

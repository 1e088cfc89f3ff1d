package sourcesync_test

import (
	"fmt"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/opstest"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/source/fallbacks"
	"postraft/ops/tables"
)

// These define a table of 15 domains, once as a source and once as a fallback copy.
const (
	domainDump  = "dump_query = SELECT name, active FROM domain"
	domainQuery = "query = SELECT active FROM domain WHERE name = '%s'"
)

// simulateStandIns runs a test twice: with sources that have originals, and with fallback copies.
func simulateStandIns(t *testing.T, test func(s *site)) {
	for _, files := range [][]string{{mailboxDump, aliasDump, domainDump}, {mailboxQuery, aliasQuery, domainQuery}} {
		simulateDatabase(t, 1, func(s *site) {
			for i := range 15 {
				s.server.Put("domain", fmt.Sprintf("d%d.example 1", i))
			}
			s.hasOriginals = true
			for i, name := range []string{"boxes", "aliases", "domains"} {
				s.define(name, "db1", files[i])
			}
			s.startAll()
			s.awaitNoneStale()
			time.Sleep(time.Second / 2) // The next sync then sees all changes.
			test(s)
		})
	}
}

// wantEmptied ensures that the named tables are emptied and stale, and no other. The names must be sorted.
func (s *site) wantEmptied(names ...string) {
	s.Helper()
	s.awaitStale(names...)
	var emptied []string
	for _, name := range []string{"aliases", "boxes", "domains"} {
		if s.agent(s.Leader()).IsEmptied(name) {
			emptied = append(emptied, name)
		}
	}
	if fmt.Sprint(emptied) != fmt.Sprint(names) {
		s.Errorf("the emptied tables are %v, want %v", emptied, names)
	}
}

func (s *site) submit(op tables.Operation) {
	s.Helper()
	_, err := s.agent(s.Leader()).service.Session(auth.Operator()).Submit(s.Context(), op, service.WriteOptions{OverrideSource: true})
	if err != nil {
		s.Fatal(err)
	}
}

// TestDeletions_AreFollowed ensures that a sync takes the deletion of most entries, and of all of a small table, without a warning.
func TestDeletions_AreFollowed(t *testing.T) {
	simulateStandIns(t, func(s *site) {
		for _, prefix := range []string{"box1", "box2", "box3"} {
			s.server.Delete("mailbox", prefix)
		}
		s.server.Delete("domain", "")
		s.within(3*time.Second, "boxes", "box1@example.com", notFound)
		s.within(3*time.Second, "domains", "d1.example", notFound)
		time.Sleep(time.Second)
		s.wantEmptied()
		if warnings := s.agent(s.Leader()).warnings.List(); len(warnings) > 0 {
			s.Errorf("the warnings are %v", warnings)
		}
	})
}

// TestDeletions_MaxRemoval ensures that a limit which the operator has set still refuses a sync, without the table counting as emptied.
func TestDeletions_MaxRemoval(t *testing.T) {
	simulateStandIns(t, func(s *site) {
		opstest.Alter(s.T, s.agent(s.Leader()).service.Node(), &fsm.Set{Table: "boxes", Change: dict.SettingsChange{MaxRemoval: new(10)}})
		s.server.Delete("mailbox", "box1")
		s.awaitStale("boxes")
		s.want("boxes", "box1@example.com", "box1/")
		if s.agent(s.Leader()).IsEmptied("boxes") {
			s.Error("the table counts as emptied")
		}
	})
}

// TestDeletions_MaxRemovalHoldsOnlyDeletions ensures that a table over its limit gets its other changes, but only if its server answers
// Postfix.
func TestDeletions_MaxRemovalHoldsOnlyDeletions(t *testing.T) {
	for hasOriginals, want := range map[bool]string{true: "moved/", false: "box2/"} {
		simulateDatabase(t, 1, func(s *site) {
			s.hasOriginals = hasOriginals
			s.define("boxes", "db1", mailboxDump)
			s.startAll()
			s.awaitNoneStale()
			opstest.Alter(s.T, s.agent(s.Leader()).service.Node(), &fsm.Set{Table: "boxes", Change: dict.SettingsChange{MaxRemoval: new(10)}})
			s.server.Delete("mailbox", "box1")
			s.awaitStale("boxes")
			time.Sleep(time.Minute) // After a minute of failures, a sync would be retried only every 15 seconds.

			s.server.Put("mailbox", "box2@example.com example.com moved/")
			time.Sleep(3 * time.Second)
			s.want("boxes", "box2@example.com", want)
			s.want("boxes", "box1@example.com", "box1/")
			s.awaitStale("boxes")

			s.syncNow("boxes", tables.ImportOptions{Force: true})
			s.want("boxes", "box1@example.com", notFound)
			s.awaitNoneStale()
		})
	}
}

// TestDeletions_Emptied ensures that a small table is emptied together with its database, and stays so until its own rows are back or a
// sync is forced.
func TestDeletions_Emptied(t *testing.T) {
	simulateStandIns(t, func(s *site) {
		for _, table := range []string{"mailbox", "alias", "domain"} {
			s.server.Delete(table, "")
		}
		s.wantEmptied("aliases", "boxes", "domains")

		s.server.Put("mailbox", "box1@example.com example.com box1/")
		s.wantEmptied("aliases", "domains")
		time.Sleep(2 * time.Minute)
		s.want("domains", "d1.example", "1")

		s.syncNow("aliases", tables.ImportOptions{Force: true})
		s.syncNow("domains", tables.ImportOptions{Force: true})
		s.wantEmptied()
		s.want("domains", "d1.example", notFound)
	})
}

// TestForcedKeys ensures that a forced value counts until the next sync, even if the database has got the same value meanwhile.
func TestForcedKeys(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		s.define("aliases", "db1", aliasDump)
		s.setInterval("aliases", time.Minute)
		s.startAll()
		s.awaitNoneStale()
		machine := s.Leader().FSM()
		for _, inDatabase := range []string{"forced@example.net", "other@example.net"} {
			s.submit(&tables.WriteEntry{Table: "aliases", Key: []byte("alias1@example.com"), Value: []byte("first@example.net")})
			s.submit(&tables.WriteEntry{Table: "aliases", Key: []byte("alias1@example.com"), Value: []byte("forced@example.net")})
			s.server.Put("alias", "alias1@example.com "+inDatabase)
			if forced := fallbacks.ForcedKeys(machine.History(), machine.State(), "aliases"); len(forced) != 1 || !forced["alias1@example.com"] {
				s.Errorf("before the sync, the forced keys are %v", forced)
			}
			time.Sleep(time.Minute + time.Second)
			if forced := fallbacks.ForcedKeys(machine.History(), machine.State(), "aliases"); len(forced) > 0 {
				s.Errorf("after the sync, the forced keys are %v", forced)
			}
		}
	})
}

// TestForcedKeys_Undo ensures that a value which an operator has restored counts as forced, although a sync has once written it.
func TestForcedKeys_Undo(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		const key = "alias1@example.com"
		s.define("aliases", "db1", aliasDump)
		s.setInterval("aliases", time.Minute)
		s.startAll()
		s.awaitNoneStale()
		s.server.Put("alias", key+" wrong@example.net")
		s.syncNow("aliases", tables.ImportOptions{})

		s.submit(&tables.UndoEntry{Table: "aliases", Key: []byte(key)})
		machine := s.Leader().FSM()
		if forced := fallbacks.ForcedKeys(machine.History(), machine.State(), "aliases"); len(forced) != 1 || !forced[key] {
			s.Errorf("the forced keys are %v", forced)
		}
	})
}

// TestDeletions_Join ensures that a copy follows the deletion of one row, although its join loses many answers with that.
func TestDeletions_Join(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		s.server.Put("domain", "example.com 1")
		s.define("boxes", "db1", "query = SELECT maildir FROM mailbox, domain WHERE address = '%s' AND name = mailbox.domain AND active = 1")
		s.define("aliases", "db1", aliasQuery)
		s.startAll()
		s.awaitNoneStale()
		s.server.Delete("domain", "")
		s.within(3*time.Second, "boxes", "box1@example.com", notFound)
		s.wantEmptied()
	})
}

// TestDeletions_ForceCoversOnlyCopies ensures that a forced sync releases the fallback copies of its database, but no other source.
func TestDeletions_ForceCoversOnlyCopies(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		s.server.Put("domain", "example.com 1")
		s.define("aliases", "db1", aliasDump)
		s.define("boxes", "db1", mailboxDump)
		s.define("domains", "db1", domainQuery)
		s.startAll()
		s.awaitNoneStale()
		time.Sleep(time.Second / 2) // The next sync then sees all changes.
		for _, table := range []string{"mailbox", "alias", "domain"} {
			s.server.Delete(table, "")
		}
		s.wantEmptied("aliases", "boxes", "domains")

		s.syncNow("aliases", tables.ImportOptions{Force: true})
		s.want("aliases", "alias1@example.com", notFound)
		s.want("domains", "example.com", notFound)
		s.want("boxes", "box1@example.com", "box1/")
	})
}

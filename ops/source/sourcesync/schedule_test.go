package sourcesync_test

// These tests are about the time of a table's next sync.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/dict/base/testkit"
)

// countQueries waits for some time, and returns the number of queries with a text that the first host has got meanwhile.
func (s *site) countQueries(text string, period time.Duration) int {
	s.server.TakeUsage()
	time.Sleep(period)
	return s.server.TakeUsage().Count(text)
}

// TestSchedule_SecondOutage ensures that an earlier failure does not lengthen the pauses after a later one.
func TestSchedule_SecondOutage(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		s.define("aliases", "db1", aliasDump)
		s.startAll()
		for _, quiet := range []time.Duration{time.Second, 5 * time.Minute} {
			s.awaitNoneStale()
			time.Sleep(quiet)
			s.server.Stop()
			time.Sleep(5 * time.Second)
			address := fmt.Sprintf("after%v@example.com", quiet)
			s.server.Put("alias", address+" x@example.net")
			s.server.Start()
			s.within(3*time.Second, "aliases", address, "x@example.net")
		}
	})
}

// TestSchedule_FollowsReadTime ensures that reading takes a tenth of the time, and that a single slow read changes nothing.
func TestSchedule_FollowsReadTime(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		s.define("aliases", "db1", aliasDump)
		s.startAll()
		s.awaitNoneStale()
		if reads := s.countQueries("alias", 20*time.Second); reads != 10 {
			s.Errorf("a quick source was read %d times in 20 s", reads)
		}

		s.server.Delay("alias", 3*time.Second)
		testkit.Eventually(s.T, "a slow read begins", func() error {
			if s.server.TakeUsage().Count("alias") == 0 {
				return errors.New("none has")
			}
			return nil
		})
		s.server.Intercept(nil)
		if reads := s.countQueries("alias", 20*time.Second); reads < 7 {
			s.Errorf("after one slow read, there were %d in 20 s", reads)
		}

		s.server.Delay("alias", time.Second)
		time.Sleep(10 * time.Second)
		if reads := s.countQueries("alias", time.Minute); reads != 6 {
			s.Errorf("a source that takes a second was read %d times in a minute", reads)
		}
	})
}

// TestSchedule_Fill ensures that the fill of a copy takes half of the time, whatever source_interval says.
func TestSchedule_Fill(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		s.define("copy", "db1", aliasQuery)
		s.setInterval("copy", time.Hour)
		const lookupTime = 200 * time.Millisecond
		s.server.Delay(" WHERE ", lookupTime)
		s.startAll()
		const period = 10 * time.Second
		if busy := time.Duration(s.countQueries(" WHERE ", period)) * lookupTime; busy < period/3 || busy > period*2/3 {
			s.Errorf("the lookups have taken %v of %v", busy, period)
		}
		s.within(5*time.Minute, "copy", "nobody@example.com", notFound)
		for i := range 40 {
			s.within(5*time.Minute, "copy", fmt.Sprintf("alias%d@example.com", i), fmt.Sprintf("box%d@example.com", i))
		}
	})
}

// TestSchedule_WithdrawnAnswers ensures that the lookups which a sync has left over do not wait for source_interval.
func TestSchedule_WithdrawnAnswers(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		s.define("copy", "db1", aliasQuery)
		s.setInterval("copy", 5*time.Minute)
		s.startAll()
		s.awaitNoneStale()
		s.server.Delay(" WHERE ", 200*time.Millisecond)
		for i := range 15 {
			s.server.Put("alias", fmt.Sprintf("alias%d@example.com moved@example.net", i))
		}
		time.Sleep(6 * time.Minute)
		for i := range 15 {
			s.want("copy", fmt.Sprintf("alias%d@example.com", i), "moved@example.net")
		}
	})
}

// TestSchedule_NewDefinition ensures that an edit of a source, and a further source, take effect without waiting for source_interval.
func TestSchedule_NewDefinition(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		defineHourly := func(name, lines string) {
			s.define(name, "db1", lines)
			s.setInterval(name, time.Hour)
		}
		defineHourly("aliases", aliasDump)
		s.startAll()
		s.awaitNoneStale()
		time.Sleep(5 * time.Second)

		defineHourly("aliases", "result_format = %u\n"+aliasDump)
		s.reload()
		s.within(5*time.Second, "aliases", "alias1@example.com", "box1")
		defineHourly("boxes", mailboxDump)
		s.reload()
		s.within(5*time.Second, "boxes", "box1@example.com", "box1/")
	})
}

// TestSchedule_LargeTable ensures that most scheduled batches leave out the large tables of a copy, and that an early batch does not.
func TestSchedule_LargeTable(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		// Most of these rows have the same key, which keeps the fill short.
		rows := make([]string, 5001)
		for i := range rows {
			rows[i] = "list@example.com x@example.net"
		}
		s.server.Put("alias", rows...)
		const listing = "`alias`"
		s.server.Delay(listing, 100*time.Millisecond)
		s.define("copy", "db1", aliasQuery)
		s.define("boxes", "db1", mailboxDump)
		s.startAll()
		s.awaitNoneStale()
		time.Sleep(40 * time.Second)
		if listings := s.countQueries(listing, time.Minute); listings < 1 || listings > 3 {
			s.Errorf("the large table was listed %d times in a minute", listings)
		}

		// An edit of a file makes the next batch early, although it changes no entry.
		testkit.Within(s.T, time.Minute, "the large table is listed", func() error {
			if s.server.TakeUsage().Count(listing) == 0 {
				return errors.New("it is not")
			}
			return nil
		})
		time.Sleep(200 * time.Millisecond)
		s.server.Put("alias", "new@example.com x@example.net")
		s.define("boxes", "db1", "expansion_limit = 9\n"+mailboxDump)
		s.reload()
		s.within(5*time.Second, "copy", "new@example.com", "x@example.net")
	})
}

// TestSchedule_UrgentWithinLimit ensures that the reports of a relay do not make the reader exceed the account's hourly limit.
func TestSchedule_UrgentWithinLimit(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		s.define("copy", "db1", aliasQuery)
		s.startAll()
		s.awaitNoneStale()

		// The reader may send one statement every 20 seconds.
		s.server.LimitStatements(720)
		time.Sleep(5 * time.Second)
		s.server.TakeUsage()
		for range 20 {
			if _, err := s.agent(s.Leader()).coordinator.ReportToReader(s.Context(), "copy", []string{"alias1@example.com"}); err != nil {
				s.Fatal(err)
			}
			time.Sleep(3 * time.Second)
		}
		if syncs := s.server.TakeUsage().Count("`alias`"); syncs > 1 {
			s.Errorf("there were %d syncs in a minute", syncs)
		}
	})
}

// TestSchedule_FailureBesideChanges ensures that the changes of another table do not end the pause after a query has failed.
func TestSchedule_FailureBesideChanges(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		s.define("aliases", "db1", aliasDump)
		s.define("boxes", "db1", mailboxDump)
		s.server.Intercept(func(_ context.Context, query string) error {
			if strings.Contains(query, "mailbox") {
				return errors.New("permission denied")
			}
			return nil
		})
		s.startAll()
		time.Sleep(2 * time.Minute) // The pause has then grown to more than 20 seconds.

		s.server.TakeUsage()
		for i := range 10 {
			address := fmt.Sprintf("new%d@example.com", i)
			s.server.Put("alias", address+" x@example.net")
			s.within(3*time.Second, "aliases", address, "x@example.net")
		}
		if retries := s.server.TakeUsage().Count("mailbox"); retries > 1 {
			s.Errorf("the query was repeated %d times", retries)
		}
	})
}

// TestSchedule_SlowLargeTable ensures that a slow copy does not hold up the other tables again after a batch has left out its large table.
func TestSchedule_SlowLargeTable(t *testing.T) {
	simulateDatabase(t, 1, func(s *site) {
		s.server.Put("alias", slices.Repeat([]string{"list@example.com x@example.net"}, 5001)...)
		s.server.Delay("`alias`", 11*time.Second)
		s.define("copy", "db1", aliasQuery)
		s.define("boxes", "db1", mailboxDump)
		s.startAll()
		s.within(2*time.Minute, "copy", "alias1@example.com", "box1@example.com")
		if reads := s.countQueries("maildir FROM mailbox", 3*time.Minute); reads < 89 {
			s.Errorf("the quick table was read %d times in 3 minutes", reads)
		}
	})
}

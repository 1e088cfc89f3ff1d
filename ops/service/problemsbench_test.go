package service_test

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"postraft/dict"
	"postraft/ops/opstest"
	"postraft/ops/service"
	"postraft/ops/tables"
)

// BenchmarkProblems measures what the search for problems costs with a million aliases and a million recipients. It makes
// each change with the policy "ignore" too, and fails if the difference exceeds its limit. Use -benchtime 1x.
func BenchmarkProblems(b *testing.B) {
	const aliases = 1_000_000
	s := newSite(b, "")
	s.addFiller(aliases)
	s.addPopularRecipients(300, 20)

	// compare returns the median times of a change without and with the check. The change gets a new number each time.
	number := 0
	compare := func(table string, policy dict.ProblemPolicy, rounds int, change func(number int)) (without, with time.Duration) {
		times := map[dict.ProblemPolicy][]time.Duration{}
		for range rounds {
			for _, current := range []dict.ProblemPolicy{dict.IgnoreProblems, policy} {
				s.setPolicy(table, current)
				number++
				if rounds < 10 {
					runtime.GC() // The garbage of one import must not slow down the next.
				}
				start := time.Now()
				change(number)
				times[current] = append(times[current], time.Since(start))
			}
		}
		slices.Sort(times[dict.IgnoreProblems])
		slices.Sort(times[policy])
		return times[dict.IgnoreProblems][rounds/2], times[policy][rounds/2]
	}

	edits := []struct {
		name, table, format string
		problems            int
		limit               time.Duration
	}{
		{"put", "aliases", "new%d@example.com u%07[1]d@example.com", 0, 2 * time.Millisecond},
		{"put-existing", "aliases", "f%07d@example.com u%07[1]d@example.com, sales@example.com", 0, 2 * time.Millisecond},
		{"put-mistyped", "aliases", "new%d@example.com v%07[1]d@example.com", 1, 2 * time.Millisecond},
		{"delete-alias", "aliases", "f%07d@example.com", 0, 250 * time.Millisecond},
		{"delete-popular", "recipients", "popular%d@example.com", 1, 250 * time.Millisecond},
		{"delete-recipient", "recipients", "u09%05d@example.com", 1, 250 * time.Millisecond},
	}
	for _, edit := range edits {
		b.Run(edit.name, func(b *testing.B) {
			found := 0
			without, with := compare(edit.table, dict.WarnOfProblems, 21, func(number int) {
				found = len(s.must(s.write(edit.table+" "+fmt.Sprintf(edit.format, number), false)).Review.Problems)
			})
			b.ReportMetric(float64((with-without).Microseconds())/1000, "extra-ms")
			if with-without > edit.limit || found != edit.problems {
				b.Errorf("%v instead of %v, with %d problems; want at most %v more, and %d", with, without, found, edit.limit, edit.problems)
			}
		})
	}

	b.Run("check", func(b *testing.B) {
		start := time.Now()
		review := s.audit()
		if time.Since(start) > 10*time.Second || review.Unchecked > 0 {
			b.Errorf("it takes %v and leaves %d entries, want less than 10s and none", time.Since(start), review.Unchecked)
		}
	})

	for _, policy := range []dict.ProblemPolicy{dict.WarnOfProblems, dict.RefuseProblems} {
		b.Run("import-"+string(policy), func(b *testing.B) {
			unchecked := 0
			without, with := compare("aliases", policy, 3, func(number int) {
				entries := fillerEntries(aliases, "f%07d@example.com", "u%07d@example.com, "+fmt.Sprint(number)+"@far.test")
				request := service.ImportRequest{Table: "aliases", Options: tables.ImportOptions{}}
				unchecked = s.must(s.ImportEntries(b.Context(), request, entries)).Review.Unchecked
			})
			b.ReportMetric(with.Seconds(), "s")
			b.ReportMetric(float64(with)/float64(without), "ratio")
			b.ReportMetric(float64(unchecked), "unchecked")
			if policy == dict.WarnOfProblems && with > without*4/3 {
				b.Errorf("it takes %v instead of %v, want at most a third more", with, without)
			}
			if policy == dict.RefuseProblems && unchecked > 0 {
				b.Errorf("it leaves %d entries unchecked", unchecked)
			}
		})
	}
}

// addPopularRecipients adds the recipients popular0@example.com and so on, each of which is named by several aliases.
func (s *testSite) addPopularRecipients(count, aliasesEach int) {
	var edits []tables.Edit
	for i := range count {
		recipient := fmt.Appendf(nil, "popular%d@example.com", i)
		edits = append(edits, tables.Edit{Table: "recipients", Key: recipient, Value: []byte("OK")})
		for j := range aliasesEach {
			edits = append(edits, tables.Edit{Table: "aliases", Key: fmt.Appendf(nil, "list%d-%d@example.com", i, j), Value: recipient})
		}
	}
	opstest.Execute(s.t, s.node, &tables.EditEntries{Edits: edits})
}

package breaker

import (
	"fmt"
	"testing"
	"time"

	"postraft/dict/base/testkit"
)

// admit checks the route of a lookup, and returns its trial.
func admit(t *testing.T, b *Breaker, table string, want Route) *Trial {
	t.Helper()
	route, trial := b.Admit(table)
	if route != want {
		t.Fatalf("a lookup in %s has route %d, want %d", table, route, want)
	}
	return trial
}

// TestBreaker_Failure ensures that a failure concerns one table, that only a failed trial delays the next, and that an answer ends it.
func TestBreaker_Failure(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var b Breaker
		opened := time.Now()
		b.Record("a", Failed)
		admit(t, &b, "b", ToServer)
		admit(t, &b, "a", AsTrial).End(Failed)
		admit(t, &b, "a", ToFallback)
		time.Sleep(failurePause)
		if !b.OpenSince("a").Equal(opened) {
			t.Error("a second failure has moved the start of the outage")
		}
		admit(t, &b, "a", AsTrial).End(Unproven)
		admit(t, &b, "a", ToServer)
	})
}

// TestBreaker_Hang ensures that only the server's answer in the hung table, or time, ends the precautions for all tables.
func TestBreaker_Hang(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var b Breaker
		b.Record("a", Hung)
		admit(t, &b, "b", AsTrial).End(Works)
		admit(t, &b, "a", AsTrial).End(Unproven)
		admit(t, &b, "a", AsTrial).End(Works)
		admit(t, &b, "b", ToServer)

		b.Record("a", Hung)
		time.Sleep(hangMemory)
		admit(t, &b, "b", ToServer)
	})
}

// TestBreaker_DeadConnection ensures that a trial which never ends does not keep its table off, and that its late failure is ignored.
func TestBreaker_DeadConnection(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var b Breaker
		b.Record("a", Hung)
		stuck := admit(t, &b, "a", AsTrial)
		admit(t, &b, "a", ToFallback)
		time.Sleep(firstRetrial)
		admit(t, &b, "a", AsTrial).End(Works)
		stuck.End(Hung)
		admit(t, &b, "a", ToServer)
	})
}

// TestBreaker_ManyTables ensures that the trials of a hung server stay limited for a day, however many tables it has.
func TestBreaker_ManyTables(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var b Breaker
		b.Record("0", Hung)
		trials := 0
		for range 24 * 60 {
			for table := range 18 {
				if route, _ := b.Admit(fmt.Sprint(table)); route != ToFallback {
					trials++
				}
			}
			time.Sleep(time.Minute)
		}
		if trials != maxTrials {
			t.Errorf("%d lookups have reached the server, want %d", trials, maxTrials)
		}
	})
}

// TestBreaker_ConcurrentLookups ensures that a lookup which arrives during a quick trial gets its result too. Otherwise the failure of one
// key would send other lookups to the copy of a healthy server.
func TestBreaker_ConcurrentLookups(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var b Breaker
		b.Record("a", Failed)
		trial := admit(t, &b, "a", AsTrial)
		time.AfterFunc(TrialWait/2, func() { trial.End(Works) })
		admit(t, &b, "a", ToServer)
	})
}

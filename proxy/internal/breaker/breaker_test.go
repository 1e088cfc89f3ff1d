package breaker

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"postraft/dict/testkit"
)

// runnerOf returns a Runner whose goroutines end with the test.
func runnerOf(t *testing.T) Runner {
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	return func(work func(context.Context)) {
		running.Go(func() { work(t.Context()) })
	}
}

func succeed(context.Context) bool { return true }

func fail(context.Context) bool { return false }

// TestBreaker_Retry ensures that only a successful trial closes a Breaker, and that only a failed one delays the next.
func TestBreaker_Retry(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		run := runnerOf(t)
		var b Breaker
		b.Open()
		opened := time.Now()
		if b.Retry(run, fail) || b.Retry(run, succeed) {
			t.Fatal("it has closed right after a failed trial")
		}
		time.Sleep(trialInterval)
		b.Open()
		if !b.OpenSince().Equal(opened) {
			t.Error("a second failure has moved the start of the outage")
		}
		if !b.Retry(run, succeed) || !b.OpenSince().IsZero() {
			t.Fatal("a successful trial has not closed it")
		}
		b.Open()
		if !b.Retry(run, succeed) {
			t.Error("the first trial of a new outage was delayed")
		}
	})
}

// TestBreaker_HangingServer ensures that a lookup waits only briefly, that trials do not overlap, and that their limit doubles.
func TestBreaker_HangingServer(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		run := runnerOf(t)
		var b Breaker
		b.Open()
		for _, minutes := range []time.Duration{1, 2, 4, 8, 16, 32, 60, 60} {
			start := time.Now()
			endedCh := make(chan time.Duration, 1)
			b.Retry(run, func(ctx context.Context) bool {
				<-ctx.Done()
				endedCh <- time.Since(start)
				return false
			})
			if waited := time.Since(start); waited != trialWait {
				t.Fatalf("the lookup has waited for %v", waited)
			}
			time.Sleep(trialInterval)
			if b.Retry(run, succeed) {
				t.Fatal("a second trial has run beside the first")
			}
			if limit := <-endedCh; limit != minutes*time.Minute {
				t.Errorf("the trial has ended after %v, want %v", limit, minutes*time.Minute)
			}
			synctest.Wait()
		}
	})
}

// TestBreaker_ConcurrentLookups ensures that a lookup which arrives during a quick trial gets its result too. Otherwise the failure of one
// key would send other lookups to the copy of a healthy server.
func TestBreaker_ConcurrentLookups(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		run := runnerOf(t)
		var b Breaker
		b.Open()
		run(func(context.Context) {
			b.Retry(run, func(context.Context) bool {
				time.Sleep(trialWait / 2)
				return true
			})
		})
		synctest.Wait()
		if !b.Retry(run, fail) {
			t.Error("the second lookup has not waited for the trial")
		}
	})
}

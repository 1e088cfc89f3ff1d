package testkit_test

import (
	"sync"
	"testing"
	"time"

	"postraft/dict/base/testkit"
)

// TestSimulate_TimersThatAreDue ensures that many goroutines can use timers that are already due, as simulated nodes do. With the
// race detector, that crashes a plain synctest.Test.
func TestSimulate_TimersThatAreDue(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		began := time.Now()
		var users sync.WaitGroup
		for range 8 {
			users.Go(func() {
				for range 20000 {
					<-time.After(0)
				}
			})
		}
		users.Wait()
		if took := time.Since(began); took != 0 {
			t.Errorf("the timers took %v of simulated time", took)
		}
	})
}

// TestIsSimulated ensures that the answer does not depend on the date that the simulated clock shows.
func TestIsSimulated(t *testing.T) {
	if testkit.IsSimulated() {
		t.Error("the real clock counts as simulated")
	}
	realTime := time.Now()
	testkit.Simulate(t, func(t *testing.T) {
		time.Sleep(time.Until(realTime))
		if !testkit.IsSimulated() {
			t.Error("the simulated clock counts as real")
		}
	})
}

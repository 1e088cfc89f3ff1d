// Package testkit has what the tests of all packages need: free ports, certificates, and waiting for a condition. No program
// imports it.
package testkit

import (
	"testing"
	"time"
)

// Patience is how long a test waits for something that should happen at once, such as a write or an election. It is far more
// than these need on a busy machine, and short enough that a broken test fails while its author is still watching.
const Patience = 30 * time.Second

// LongPatience is the limit for what is slow by design, such as large imports and the expiry of gossip's timeouts.
const LongPatience = 3 * time.Minute

// Busy is the factor by which tests extend a timeout that must not expire. The machine may be busy, and the race detector makes
// programs slower.
const Busy = 4

// Eventually waits until check returns nil, and fails the test with its last error after Patience. The tests of "make long"
// have much more data, and wait for LongPatience.
func Eventually(t testing.TB, what string, check func() error) {
	t.Helper()
	Within(t, Size(Patience, LongPatience), what, check)
}

// Within is Eventually with another limit. The pauses between checks grow to 100 ms, because a check that runs a command costs
// more than what it waits for.
func Within(t testing.TB, limit time.Duration, what string, check func() error) {
	t.Helper()
	began := time.Now()
	for {
		err := check()
		if err == nil {
			return
		}
		if time.Since(began) > limit {
			t.Fatalf("not so after %v: %s: %v", limit, what, err)
		}
		waited := time.Since(began)
		time.Sleep(min(5*time.Millisecond+waited/4, 100*time.Millisecond+waited/50))
	}
}

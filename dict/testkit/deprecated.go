package testkit

import (
	"testing"
	"time"
)

// Limit returns promised on the simulated clock and at full size, and otherwise at least Patience.
//
// Deprecated: A test with this limit does not check the promised time. Use Simulate, count steps, or write a benchmark.
func Limit(promised time.Duration) time.Duration {
	if IsSimulated() {
		return promised
	}
	return Size(max(promised, Patience), promised)
}

// Promptly fails the test unless one of five attempts takes at most Limit(promised).
//
// Deprecated: Like Limit, it does not check the promised time.
func Promptly(t testing.TB, what string, promised time.Duration, attempt func() time.Duration) {
	t.Helper()
	var times []time.Duration
	for range 5 {
		took := attempt()
		if took <= Limit(promised) {
			return
		}
		times = append(times, took)
	}
	t.Errorf("%s took %v, each time more than %v", what, times, Limit(promised))
}

package testkit

import (
	"os"
	"testing"
)

// Size chooses how much a test does: quick for "make test", or long for "make long", which sets LONG=1.
func Size[T any](quick, long T) T {
	if os.Getenv("LONG") == "1" {
		return long
	}
	return quick
}

// Slow skips a test under -short, which "make quick" uses. It is for tests that take seconds, or that run Postfix's commands.
func Slow(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("the test is slow")
	}
}

// Long marks a test for which "make test" has no time. "make long" runs it.
func Long(t testing.TB) {
	t.Helper()
	if os.Getenv("LONG") == "" {
		t.Skip("the test is long")
	}
}

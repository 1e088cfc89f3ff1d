package testkit

// This file lets the make targets choose which tests run, and how much work they do.

import (
	"os"
	"testing"
)

// Size chooses how much a test does: quick for "make test", or long for "make long", which sets FULL=1. A test that gains cases
// at full size, and not only repetitions, belongs in .ci/full-size-tests, so that those cases run before each release.
func Size[T any](quick, long T) T {
	if os.Getenv("FULL") == "1" {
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

// Long skips a test for which "make test" has no time. The test runs with LONG=1, which "make test-all" sets.
func Long(t testing.TB) {
	t.Helper()
	if os.Getenv("LONG") == "" {
		t.Skip(`is long: "make test-all" runs it`)
	}
}

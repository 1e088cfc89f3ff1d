//go:build !race

package testkit

import (
	"testing"
	"testing/synctest"
)

// InBubble is synctest.Test, made safe for the race detector. Unlike Simulate, it fails the test if a goroutine outlives it.
func InBubble(t *testing.T, test func(*testing.T)) {
	t.Helper()
	synctest.Test(t, test)
}

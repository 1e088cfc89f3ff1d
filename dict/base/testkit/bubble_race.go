//go:build race

package testkit

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
)

// bubbles counts the running calls of InBubble. It is global because GOMAXPROCS is.
var bubbles struct {
	mu         sync.Mutex
	running    int
	processors int // GOMAXPROCS before the first of them began
}

// InBubble is synctest.Test, made safe for the race detector. Unlike Simulate, it fails the test if a goroutine outlives it.
//
// Go 1.26 gives all timers of a bubble one context of the race detector, and runs a timer that is already due on the thread that
// uses it. Two threads that do so at once corrupt the context, and the process dies with "ThreadSanitizer: CHECK failed"
// (go.dev/issue/78156). So the process has one processor while any bubble runs. The detector still finds races, because it looks
// for missing synchronization, not for simultaneous accesses.
func InBubble(t *testing.T, test func(*testing.T)) {
	t.Helper()
	enterBubble()
	defer leaveBubble()
	synctest.Test(t, test)
}

func enterBubble() {
	bubbles.mu.Lock()
	defer bubbles.mu.Unlock()
	if bubbles.running == 0 {
		bubbles.processors = runtime.GOMAXPROCS(1)
	}
	bubbles.running++
}

func leaveBubble() {
	bubbles.mu.Lock()
	defer bubbles.mu.Unlock()
	bubbles.running--
	if bubbles.running == 0 {
		runtime.GOMAXPROCS(bubbles.processors)
	}
}

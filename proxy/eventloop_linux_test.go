package proxy_test

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/proxy"
)

// TestEventLoop_Idle ensures that connections move to the event loop, that the process then sleeps while they are idle, and that
// no descriptor remains when they end.
func TestEventLoop_Idle(t *testing.T) {
	const clients = 20
	h := serve(t, proxy.Config{}, nil)
	h.tables.set("t", table{entries: map[string]string{"a": "1"}})
	h.dialIntoLoop()
	descriptorsBefore := countDescriptors(t)
	var connected []*client
	for range clients {
		connected = append(connected, h.dialIntoLoop())
	}
	if inLoop := countStacks("eventloop.(*Loop).Serve("); (inLoop > clients) == noEventLoop() {
		t.Errorf("%d of %d connections are in the event loop", inLoop, clients+1)
	}

	// A loop that kept polling would wake up 40 times.
	testkit.Eventually(t, "the process sleeps", func() error {
		before := countWakeups(t)
		time.Sleep(200 * time.Millisecond)
		if wakeups := countWakeups(t) - before; wakeups > 20 {
			return fmt.Errorf("%d wake-ups", wakeups)
		}
		return nil
	})

	for _, c := range connected {
		c.Close()
	}
	testkit.Eventually(t, "the descriptors are closed", func() error {
		if now := countDescriptors(t); now > descriptorsBefore {
			return fmt.Errorf("%d, and %d before", now, descriptorsBefore)
		}
		return nil
	})
}

func countDescriptors(t *testing.T) int {
	entries, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		t.Fatal(err)
	}
	return len(entries)
}

func countStacks(function string) int {
	stacks := make([]byte, 1<<20)
	return strings.Count(string(stacks[:runtime.Stack(stacks, true)]), function)
}

func countWakeups(t *testing.T) int64 {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		t.Fatal(err)
	}
	return int64(usage.Nvcsw)
}

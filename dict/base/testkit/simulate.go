package testkit

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// Simulate runs a test on the clock of package synctest. That clock advances only while all goroutines of the test wait, so timers
// take no real time, and the speed of the machine cannot affect the result. The test must not wait for real sockets or processes.
// Package clustertest gives it a simulated network.
//
// In a package that also has tests on the real clock, do not call t.Parallel first. A simulation computes without a pause, and would
// slow those tests down.
func Simulate(t *testing.T, test func(*testing.T)) {
	t.Helper()
	defer ignoreAbandonedGoroutines()
	synctest.Test(t, func(t *testing.T) {
		// This runs last. It lets the timers of the libraries run out, which ends their goroutines.
		t.Cleanup(func() { time.Sleep(10 * time.Minute) })
		test(t)
	})
}

// IsSimulated reports whether the caller runs below Simulate. Only the real clock has a monotonic reading, which Round(0) strips.
func IsSimulated() bool {
	now := time.Now()
	return now == now.Round(0)
}

// ignoreAbandonedGoroutines recovers from synctest's complaint about goroutines that outlive a test. Raft never answers some
// requests that are pending when it shuts down, and offers no way to stop waiting for them.
func ignoreAbandonedGoroutines() {
	reason := recover()
	if reason != nil && !strings.Contains(fmt.Sprint(reason), "main bubble goroutine has exited") {
		panic(reason)
	}
}

// MemoryDir returns a temporary directory in memory if the system has room for one. It is for nodes, which sync every entry.
func MemoryDir(t testing.TB) string {
	// A container has only 64 MB there by default. That is enough for simulations, but not for the large tables of other tests.
	const room = 2 << 30
	var stat syscall.Statfs_t
	hasRoom := syscall.Statfs("/dev/shm", &stat) == nil && uint64(stat.Bavail)*uint64(stat.Bsize) >= room
	if !hasRoom && !IsSimulated() {
		return t.TempDir()
	}
	dir, err := os.MkdirTemp("/dev/shm", "postraft-test-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

// Package hosttest has the fixtures that need no node: directories, background jobs and the configuration of Postfix. Unlike package
// opstest, it does not link Raft. No program imports it.
package hosttest

import (
	"context"
	"os"
	"sync"
	"testing"
)

// ShortDir returns a temporary directory that other users can enter. Unlike that of testing.T, its path is short
// enough for a unix socket.
func ShortDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "ops")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

// RunJobs runs each job in the background until the test ends.
func RunJobs(t testing.TB, jobs ...func(context.Context)) {
	var running sync.WaitGroup
	for _, job := range jobs {
		running.Go(func() { job(t.Context()) })
	}
	t.Cleanup(running.Wait)
}

package kit

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"postraft/dict/base/testkit"
)

// Suspend sends SIGSTOP to a process, and waits until it has stopped. SIGCONT resumes it.
//
// The signal alone is not enough. The kernel gives it to one thread, and until that thread runs, the others continue to answer requests.
func Suspend(t testing.TB, pid int) {
	t.Helper()
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		t.Fatalf("stop process %d: %v", pid, err)
	}
	testkit.Eventually(t, "the process has stopped", func() error { return checkStopped(pid) })
}

// checkStopped returns an error if a thread of the process can still run.
func checkStopped(pid int) error {
	paths, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
	if err != nil {
		return err
	}
	for _, path := range paths {
		status, err := os.ReadFile(path)
		if err != nil {
			return err // The thread has just exited, and the next check does not list it.
		}
		if !strings.Contains(string(status), "\nState:\tT") {
			return fmt.Errorf("%s does not have the state T (stopped)", path)
		}
	}
	return nil
}

package kit

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/dict/base/testkit"
)

// A Process is a running program whose end can be awaited with a time limit. It belongs to no test, so that any goroutine can use it.
// Most tests want a Child.
type Process struct {
	Cmd     *exec.Cmd
	Started time.Time

	doneCh chan struct{} // is closed when the process has exited
	err    error         // is set before doneCh is closed
}

// StartProcess starts a command on a thread, and so in the namespaces of that thread. The caller must end the process.
func StartProcess(thread *Thread, cmd *exec.Cmd) (*Process, error) {
	p := &Process{
		Cmd:     cmd,
		Started: time.Now(),
		doneCh:  make(chan struct{}),
	}
	if err := thread.Do(cmd.Start); err != nil {
		return nil, err
	}
	go func() {
		defer close(p.doneCh)
		p.err = cmd.Wait()
	}()
	return p, nil
}

// HasExited reports whether the process has exited.
func (p *Process) HasExited() bool {
	select {
	case <-p.doneCh:
		return true
	default:
		return false
	}
}

// Err waits until the process has exited, and returns the result of exec.Cmd.Wait.
func (p *Process) Err() error {
	<-p.doneCh
	return p.err
}

// Wait waits until the process has exited. It returns an error only if that takes longer than limit.
func (p *Process) Wait(limit time.Duration) error {
	select {
	case <-p.doneCh:
		return nil
	case <-time.After(limit):
		return fmt.Errorf("process %d still runs after %v", p.Cmd.Process.Pid, limit)
	}
}

// AwaitExit waits until processes that the test has not started itself are gone, such as the daemons from before a reload of Postfix.
func AwaitExit(t testing.TB, pids ...int) {
	t.Helper()
	testkit.Eventually(t, "the end of the previous processes", func() error {
		for _, pid := range pids {
			if _, err := os.Stat(fmt.Sprintf("/proc/%d", pid)); err == nil {
				return fmt.Errorf("process %d is still there", pid)
			}
		}
		return nil
	})
}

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

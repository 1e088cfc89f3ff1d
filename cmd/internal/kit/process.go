package kit

import (
	"fmt"
	"os/exec"
	"time"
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

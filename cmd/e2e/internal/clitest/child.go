package clitest

import (
	"bytes"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"testing"

	"postraft/cmd/internal/kit"
)

// An Output collects what a process says.
type Output struct {
	mu  sync.Mutex // guards buf
	buf bytes.Buffer
}

func (o *Output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.buf.Write(b)
}

func (o *Output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.buf.String()
}

// StartChild starts the test binary as a postraft process.
func StartChild(t *testing.T, env []string, args ...string) *kit.Child {
	t.Helper()
	return StartChildWith(t, nil, env, args...)
}

// StartChildWith is StartChild with attributes for the process.
func StartChildWith(t *testing.T, attr *syscall.SysProcAttr, env []string, args ...string) *kit.Child {
	t.Helper()
	cmd := exec.Command(os.Args[0], args...)
	cmd.SysProcAttr = attr
	cmd.Env = append(os.Environ(), env...)
	return kit.StartChild(t, nil, cmd)
}

package clitest

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"postraft/dict/testkit"
)

// A Child is a postraft process.
type Child struct {
	t    *testing.T
	Cmd  *exec.Cmd
	Out  Transcript
	done chan struct{}
}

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

func StartChild(t *testing.T, env []string, args ...string) *Child {
	t.Helper()
	return StartChildWith(t, nil, env, args...)
}

func StartChildWith(t *testing.T, attr *syscall.SysProcAttr, env []string, args ...string) *Child {
	t.Helper()
	c := &Child{t: t, Cmd: exec.Command(os.Args[0], args...), done: make(chan struct{})}
	c.Out = Record(t, c.Cmd)
	c.Cmd.SysProcAttr = attr
	c.Cmd.Env = append(os.Environ(), env...)
	if err := c.Cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() { c.Cmd.Wait(); close(c.done) }()
	t.Cleanup(func() {
		c.Cmd.Process.Kill()
		<-c.done
		if c.Said("WARNING: DATA RACE") == nil { // a killed process has no exit code that says so
			t.Error("the race detector has found something")
		}
		if t.Failed() {
			t.Logf("postraft %s\n%s", strings.Join(args, " "), c.Out.String())
		}
	})
	return c
}

// End sends a signal and returns the exit code and how long the process took.
func (c *Child) End(sig syscall.Signal) (code int, took time.Duration) {
	c.t.Helper()
	began := time.Now()
	c.Cmd.Process.Signal(sig)
	return c.Exit(), time.Since(began)
}

// Exit waits for the end of the process.
func (c *Child) Exit() int {
	c.t.Helper()
	select {
	case <-c.done:
	case <-time.After(testkit.Patience):
		c.t.Fatalf("process did not end within %v", testkit.Patience)
	}
	return c.Cmd.ProcessState.ExitCode()
}

// Said returns an error unless the process has said text.
func (c *Child) Said(text string) error {
	if out := c.Out.String(); !strings.Contains(out, text) {
		return fmt.Errorf("it says %q", out)
	}
	return nil
}

package kit

import (
	"context"
	"errors"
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

// A Child is a process that is killed when its test ends.
type Child struct {
	*Process
	Out Transcript

	t testing.TB
}

// StartChild starts a command on a thread, which may be nil. It records the command's output, unless the command has a writer for it.
func StartChild(t testing.TB, thread *Thread, cmd *exec.Cmd) *Child {
	t.Helper()
	out := record(t, cmd)
	process, err := StartProcess(thread, cmd)
	Must(t, err)

	c := &Child{Process: process, Out: out, t: t}
	t.Cleanup(c.discard)
	return c
}

func (c *Child) discard() {
	c.Cmd.Process.Kill()
	<-c.doneCh

	// A killed process has no exit code that reports a data race.
	if c.Said("WARNING: DATA RACE") == nil {
		c.t.Error("the race detector has found something")
	}
	if c.t.Failed() {
		c.t.Logf("%s\n%s", c.Cmd, c.Out)
	}
}

// Signal sends a signal to a process that must be running. The caller waits for its effect.
func (c *Child) Signal(signal syscall.Signal) {
	c.t.Helper()
	if err := c.Cmd.Process.Signal(signal); err != nil {
		c.t.Fatalf("send %v to %s: %v", signal, c.Cmd, err)
	}
}

// End sends a signal, and returns the exit code and how long the process took to exit.
func (c *Child) End(signal syscall.Signal) (code int, took time.Duration) {
	c.t.Helper()
	began := time.Now()
	c.Cmd.Process.Signal(signal)
	code = c.Exit()
	return code, time.Since(began)
}

// Exit waits until the process has exited, and returns its exit code.
func (c *Child) Exit() int {
	c.t.Helper()
	Must(c.t, c.Wait(testkit.Patience))
	return c.Cmd.ProcessState.ExitCode()
}

// Said returns an error unless the process has printed text.
func (c *Child) Said(text string) error {
	out := c.Out.String()
	if !strings.Contains(out, text) {
		return fmt.Errorf("it says %q", out)
	}
	return nil
}

// A Transcript has the standard output and the standard error of a process.
//
// The process writes directly to a file, so a test sees everything that it has written. An agent queues the lines of its log, however,
// so a line may appear after the reply or the status that it belongs to.
type Transcript struct {
	t    testing.TB
	path string
}

func record(t testing.TB, cmd *exec.Cmd) Transcript {
	t.Helper()
	path := filepath.Join(ShortDir(t), "output")
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	Must(t, err)
	t.Cleanup(func() { file.Close() })

	if cmd.Stdout == nil {
		cmd.Stdout = file
	}
	if cmd.Stderr == nil {
		cmd.Stderr = file
	}
	return Transcript{t: t, path: path}
}

// String returns what the process has written so far.
func (tr Transcript) String() string {
	text, err := os.ReadFile(tr.path)
	if err != nil {
		tr.t.Errorf("read the output of a process: %v", err)
	}
	return string(text)
}

// Command runs a program to its end. It returns the standard output mixed with the standard error, and the exit code.
func Command(t testing.TB, stdin, program string, args ...string) (output string, code int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.LongPatience)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stdin = strings.NewReader(stdin)
	cmd.WaitDelay = testkit.Patience // A daemon that the program leaves behind may keep the output open.

	out, err := cmd.CombinedOutput()
	_, hasExitCode := errors.AsType[*exec.ExitError](err)
	switch {
	case ctx.Err() != nil:
		t.Fatalf("%s does not end:\n%s", cmd, out)
	case err != nil && !hasExitCode && !errors.Is(err, exec.ErrWaitDelay):
		t.Fatalf("%s: %v", cmd, err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

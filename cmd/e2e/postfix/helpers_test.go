package postfix

import (
	"bytes"
	"context"
	"errors"
	"os/exec"
	"strings"
	"testing"
	"time"

	"postraft/dict/testkit"
)

// within waits for a condition; the last error says what was missing. It checks no promised time: usual is about what an idle
// machine needs at most, and only extends testkit.Patience for what is slow.
func within(t *testing.T, usual time.Duration, what string, ok func() error) {
	t.Helper()
	testkit.Within(t, max(testkit.Busy*usual, testkit.Patience), what, ok)
}

// command runs a program and returns what it printed and its exit status.
func command(t *testing.T, stdin string, name string, args ...string) (out string, status int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.LongPatience) // "postfix start" alone runs hundreds of programs.
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stdin = strings.NewReader(stdin)
	var both bytes.Buffer
	cmd.Stdout, cmd.Stderr = &both, &both
	// A daemon that the command leaves behind may hold its output open.
	cmd.WaitDelay = time.Second
	err := cmd.Run()
	var exit *exec.ExitError
	switch {
	case ctx.Err() != nil:
		t.Fatalf("%s %s: it does not end\n%s", name, strings.Join(args, " "), both.String())
	case errors.As(err, &exit):
		return both.String(), exit.ExitCode()
	case err != nil && !errors.Is(err, exec.ErrWaitDelay):
		t.Fatalf("%s: %v", name, err)
	}
	return both.String(), 0
}

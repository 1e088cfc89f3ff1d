package clitest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/opstest"
)

// A Result is what a command left behind.
type Result struct {
	Code     int
	Out, Err string
}

// A CLI runs commands against the agent of a run directory, in this process.
type CLI struct {
	t      *testing.T
	RunDir string

	// RestartWait is how long a command waits for an agent that is being restarted. Zero means as long as for users.
	RestartWait time.Duration
}

// NewCLI returns a CLI for the agent with the given run directory.
func NewCLI(t *testing.T, runDir string) CLI {
	return CLI{t: t, RunDir: runDir}
}

func (c CLI) RunIn(stdin string, args ...string) Result {
	c.t.Helper()
	var out, err opstest.Log
	code := cli.Run(context.Background(), args, cli.Config{
		Stdin:   strings.NewReader(stdin),
		Stdout:  &out,
		Stderr:  &err,
		Environ: kit.Environ("POSTRAFT_RUN_DIR=" + c.RunDir),
		Version: "unknown",
		Commit:  "unknown",

		RestartWait: c.RestartWait,
	})
	r := Result{Code: code, Out: out.String(), Err: withoutHostWarning(err.String())}
	if args[0] == "agent" { // it logs there as well
		var lines []string
		for line := range strings.Lines(r.Err) {
			if strings.HasPrefix(line, "postraft: ") {
				lines = append(lines, line)
			}
		}
		r.Err = strings.Join(lines, "")
	}
	problems := strings.Count(r.Err, "]\n") // those of a refused change precede the error, and end with their kind
	if code >= 64 && (strings.Count(r.Err, "\n")-problems != 1 || !strings.HasPrefix(r.Err, "postraft: ")) {
		c.t.Errorf("%v: the error is not one line of the form postraft: what: why:\n%s", args, r.Err)
	}
	return r
}

// noPostfixWarning is what every change rightly prints on a host without Postfix.
const noPostfixWarning = "postraft: warning: could not check for problems, because no node of the cluster can read a Postfix configuration\n"

// withoutHostWarning lets tests expect the same standard error on any host. Where Postfix is installed, the warning would be a fault,
// and stays.
func withoutHostWarning(stderr string) string {
	if kit.HasPostfix() {
		return stderr
	}
	return strings.ReplaceAll(stderr, noPostfixWarning, "")
}

func (c CLI) Run(args ...string) Result { c.t.Helper(); return c.RunIn("", args...) }

// Restore runs "snapshot restore", which must succeed without a warning, and returns its standard output. Unlike OK, it
// allows the report on standard error.
func (c CLI) Restore(args ...string) string {
	c.t.Helper()
	r := c.Run(append([]string{"snapshot", "restore"}, args...)...)
	if r.Code != cli.ExitOK || strings.Contains(r.Err, "warning") {
		c.t.Fatalf("postraft snapshot restore %v: exit %d: %s", args, r.Code, r.Err)
	}
	return r.Out
}

// OK runs a command that must succeed and say nothing on standard error, and returns its output.
func (c CLI) OK(args ...string) string {
	c.t.Helper()
	r := c.Run(args...)
	if r.Code != cli.ExitOK || r.Err != "" {
		c.t.Fatalf("postraft %v: exit %d: %s", args, r.Code, r.Err)
	}
	return r.Out
}

// Fails runs a command that must end with this code and with an error line that has all of the words.
func (c CLI) Fails(code int, words []string, args ...string) {
	c.t.Helper()
	c.Failed(c.Run(args...), code, words, args...)
}

func (c CLI) Failed(r Result, code int, words []string, args ...string) {
	c.t.Helper()
	if r.Code != code {
		c.t.Errorf("postraft %v: exit %d, want %d: %s", args, r.Code, code, r.Err)
	}
	for _, w := range words {
		if !strings.Contains(r.Err, w) {
			c.t.Errorf("postraft %v: error does not say %q: %s", args, w, r.Err)
		}
	}
}

// Object runs a command with --json and returns its document.
func (c CLI) Object(args ...string) map[string]any {
	c.t.Helper()
	var v map[string]any
	c.Document(&v, args...)
	return v
}

func (c CLI) Document(into any, args ...string) {
	c.t.Helper()
	out := c.OK(append([]string{"--json"}, args...)...)
	if err := json.Unmarshal([]byte(out), into); err != nil {
		c.t.Fatalf("postraft --json %v: %v in %s", args, err, out)
	}
}

// WaitFor waits until the status of the node is as wanted.
func (c CLI) WaitFor(what string, wanted func(status map[string]any) bool) {
	c.t.Helper()
	testkit.Eventually(c.t, what, func() error {
		var out, errOut bytes.Buffer
		config := cli.Config{Stdout: &out, Stderr: &errOut, Environ: kit.Environ()}
		if code := cli.Run(context.Background(), []string{"--json", "--run-dir", c.RunDir, "status"}, config); code != 0 {
			return fmt.Errorf("status: exit %d: %s", code, errOut.String())
		}
		var s map[string]any
		if err := json.Unmarshal(out.Bytes(), &s); err != nil {
			return err
		}
		if !wanted(s) {
			return fmt.Errorf("status is %s", out.String())
		}
		return nil
	})
}

func (c CLI) In(t *testing.T) CLI {
	c.t = t
	return c
}

// Everything returns all tables, as source text.
func (c CLI) Everything() string {
	var tables []struct{ Name string }
	c.Document(&tables, "table", "list")
	var all strings.Builder
	for _, table := range tables {
		all.WriteString("== " + table.Name + "\n" + c.OK("table", "export", table.Name))
	}
	return all.String()
}

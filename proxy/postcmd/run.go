// Package postcmd runs postconf(1) and postmap(1) of the installed Postfix, and interprets what they print.
package postcmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// A Postfix runs postconf or postmap for a Postfix instance. said is what the command wrote to standard error. err is an
// *exec.ExitError if the exit status was not 0.
type Postfix func(ctx context.Context, command string, stdin io.Reader, args ...string) (stdout []byte, said string, err error)

// Commands runs the commands of the installed Postfix. An empty configDir means postconf's default.
func Commands(configDir string) Postfix {
	return func(ctx context.Context, command string, stdin io.Reader, args ...string) ([]byte, string, error) {
		var stdout bytes.Buffer
		said, err := RunPostfix(ctx, configDir, command, stdin, &stdout, args...)
		return stdout.Bytes(), said, err
	}
}

// failure matches the line in which a Postfix command says why it failed. The line begins with the command's name or path.
var failure = regexp.MustCompile(`(?m)^[^:\n]*: (?:fatal|panic|error): (.*)`)

// CommandError returns the reason that a failed Postfix command wrote to standard error, or else err.
func CommandError(command, said string, err error) error {
	if reason := failure.FindStringSubmatch(said); reason != nil {
		return errors.New(reason[1])
	}
	if line, _, _ := strings.Cut(strings.TrimSpace(said), "\n"); line != "" {
		return fmt.Errorf("%s: %w: %s", command, err, line)
	}
	return fmt.Errorf("%s: %w", command, err)
}

// PostfixCommand returns the path of a Postfix command. It also looks in /usr/sbin, which is often not in the PATH of
// services and users.
func PostfixCommand(name string) string {
	if path, err := exec.LookPath(name); err == nil {
		return path
	}
	return filepath.Join("/usr/sbin", name)
}

// RunPostfix runs a Postfix command for the instance with this configuration directory; empty means the default. said is what
// the command wrote to standard error.
func RunPostfix(ctx context.Context, configDir, command string, in io.Reader, out io.Writer,
	args ...string) (said string, err error) {
	program := PostfixCommand(command)
	if configDir == "" {
		return runProgram(ctx, program, in, out, args)
	}
	allArgs := append([]string{"-c", configDir}, args...)
	if filepath.Base(command) != "postconf" {
		return runProgram(ctx, program, in, out, allArgs)
	}

	awaitCoolDown(ctx, configDir)
	if cache, hasCache := ctx.Value(cacheKey{}).(*outputCache); hasCache && isCacheable(args) {
		return cache.runPostconf(ctx, program, configDir, out, allArgs)
	}
	return runProgram(ctx, program, in, out, allArgs)
}

func runProgram(ctx context.Context, program string, in io.Reader, out io.Writer, args []string) (said string, err error) {
	cmd := exec.CommandContext(ctx, program, args...)
	// On a busy host, reading the rest of the output can take a while after the command has exited. A caller that has given up needs none
	// of it.
	cmd.WaitDelay = 10 * time.Second
	cmd.Cancel = func() error {
		cmd.WaitDelay = time.Second
		return cmd.Process.Kill()
	}
	var stderr strings.Builder
	cmd.Stdin = in
	cmd.Stdout = out
	cmd.Stderr = &stderr
	err = cmd.Run()
	if ctx.Err() != nil {
		return stderr.String(), ctx.Err()
	}
	return stderr.String(), err
}

// foundNothing reports whether "postmap -q" has ended with err only because it found no key. A failure has the same exit status.
func foundNothing(said string, err error) bool {
	exit, ok := errors.AsType[*exec.ExitError](err)
	return ok && exit.ExitCode() == 1 && !failure.MatchString(said)
}

// Package clitest adds the command line to package kit. Commands run in the test's process. Agents are child processes, which the
// test binary starts by executing itself, so that the race detector covers them: see Main.
package clitest

import (
	"cmp"
	"context"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"testing"
	"time"

	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
)

// asPostraft makes the test binary behave as postraft, and asVersion as that version of it.
const (
	asPostraft = "TEST_AS_POSTRAFT"
	AsVersion  = "TEST_AS_VERSION"
)

// Main is the TestMain of each package that uses this kit. It runs the tests, or the postraft command if this process is a
// child of a test.
func Main(m *testing.M) {
	if os.Getenv(asPostraft) != "" && !slices.Contains(os.Args, "-test.fuzzworker") {
		ctx, _ := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
		os.Exit(cli.Run(ctx, os.Args[1:], cli.Config{
			Stdin:     os.Stdin,
			Stdout:    os.Stdout,
			Stderr:    os.Stderr,
			Environ:   os.Environ(),
			Version:   cmp.Or(os.Getenv(AsVersion), "unknown"),
			Commit:    "unknown",
			WatchPoll: 100 * time.Millisecond,
		}))
	}
	os.Setenv(asPostraft, "1") // for child processes

	// Under nohup, children would inherit an ignored SIGHUP, which a shell cannot trap. A handled signal is reset to its
	// default in children, and this process stays immune.
	if signal.Ignored(syscall.SIGHUP) {
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	}
	kit.Main(m)
}

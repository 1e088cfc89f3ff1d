// Package routing compares "postraft route" with what a genuine Postfix does with real messages.
//
// Each test has a lab: a network namespace with one agent, one Postfix instance on the standard ports, and mocks for
// everything around it. The tests need root and the Postfix of the system.
package routing

import (
	"fmt"
	"os"
	"testing"

	"postraft/cmd/e2e/internal/build"
)

// programs is the directory with postraft and postraft-proxymap. TestMain sets it.
var programs string

func TestMain(m *testing.M) {
	status, err := runWithPrograms(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(status)
}

// runWithPrograms builds the programs and runs the tests.
func runWithPrograms(m *testing.M) (int, error) {
	dir, err := os.MkdirTemp("", "pb")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	if err := os.Chmod(dir, 0o755); err != nil {
		return 0, err
	}

	if err := build.Programs(dir); err != nil {
		return 0, err
	}
	programs = dir
	return m.Run(), nil
}

// needPostfix skips a test that cannot run on this machine.
func needPostfix(t testing.TB) {
	t.Helper()
	_, err := os.Stat("/usr/sbin/postfix")
	if err == nil && os.Getuid() == 0 {
		return
	}
	t.Skip("needs root and Postfix")
}

// must ends the test at an error.
func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

package clitest

import (
	"os"
	"os/exec"
	"syscall"
	"testing"

	"postraft/cmd/internal/kit"
)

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

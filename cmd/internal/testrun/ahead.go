package main

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
)

// startCompilingAhead compiles and links the tests of the last packages while those of the first ones run. The caller must call stop.
//
// The go command counts a running test against its limit of parallel work (-p), even while that test only waits. It then compiles
// nothing, and the processors are idle. A higher limit would let more tests compete with each other. So a second go command fills the
// caches instead, at the lowest priority and from the other end of the list. It runs true(1) in place of each test.
func (r runner) startCompilingAhead(flags, importPaths []string) (stop func(), err error) {
	lastFirst := slices.Clone(importPaths)
	slices.Reverse(lastFirst)
	args := slices.Concat([]string{"-n", "19", r.goCommand, "test"}, flags, []string{"-exec", "true", "-p", "2"}, lastFirst)
	cmd := exec.Command("nice", args...)
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start compiling ahead: %w", err)
	}
	return func() {
		// Both errors are ignored. The command has usually exited already, and the real run reports what does not compile.
		cmd.Process.Signal(os.Interrupt)
		cmd.Wait()
	}, nil
}

package packaging

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"postraft/dict/base/testkit"
)

const moduleRoot = "../../.."

// A checkout is a copy of the source tree in which nothing has been built, as a new user has it.
type checkout struct {
	t   *testing.T
	dir string
	env []string // is added to the environment of each command
}

func newCheckout(t *testing.T) checkout {
	t.Helper()
	testkit.Slow(t)
	if _, err := exec.LookPath("make"); err != nil {
		t.Skip("needs make")
	}
	root, err := filepath.Abs(moduleRoot)
	if err != nil {
		t.Fatal(err)
	}
	c := checkout{t: t, dir: t.TempDir()}
	c.run(`tar -c -C "$FROM" --exclude ./bin --exclude ./.git . | tar -x`, "FROM="+root)
	return c
}

// compileInOriginal makes the go command read the original source tree, and still write the programs into the checkout. The keys of
// the build cache contain the paths of the source files, so "make build" would otherwise compile every package again.
func (c *checkout) compileInOriginal() {
	c.t.Helper()
	root, err := filepath.Abs(moduleRoot)
	if err != nil {
		c.t.Fatal(err)
	}
	c.run(`printf '#!/bin/sh\ncd "$ORIGINAL" && exec go "$@"\n' >go && chmod +x go`)
	c.env = []string{"ORIGINAL=" + root, "GO=" + filepath.Join(c.dir, "go"), "BIN=" + filepath.Join(c.dir, "bin")}
}

// shell returns the command that runs a line in the checkout, with further environment variables.
func (c checkout) shell(line string, env ...string) *exec.Cmd {
	cmd := exec.Command("sh", "-ec", line)
	cmd.Dir = c.dir
	// The options of a make that runs this test must not reach another.
	cmd.Env = slices.Concat(os.Environ(), []string{"MAKEFLAGS=", "MAKELEVEL="}, c.env, env)
	return cmd
}

// run returns the output of a line that must succeed.
func (c checkout) run(line string, env ...string) string {
	c.t.Helper()
	output, err := c.shell(line, env...).CombinedOutput()
	if err != nil {
		c.t.Fatalf("%s: %v\n%s", line, err, output)
	}
	return string(output)
}

// install runs .ci/installation, which works in a copy of this system. It skips the test where that is not possible.
func (c checkout) install(args string, env ...string) {
	c.t.Helper()
	const notPossible = 77
	cmd := c.shell("sh .ci/installation "+args, env...)
	output, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() == notPossible {
		c.t.Skip(strings.TrimSpace(string(output)))
	}
	if err != nil {
		c.t.Fatalf("the installation: %v\n%s", err, output)
	}
}

// TestPackage_Installation ensures that all packages can be staged, and that the .deb can be installed, upgraded, downgraded and
// purged beside a running Postfix.
func TestPackage_Installation(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	c := newCheckout(t)
	c.run("make static && sh .ci/staged bin")
	c.install("")
}

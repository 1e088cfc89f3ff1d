package kit

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
)

// programsVariable names the directory that Main has made for the built programs.
const programsVariable = "TEST_PROGRAMS"

// builtVariable names the directory in which "make test" has just built the programs, so that no package has to link them again.
const builtVariable = "TEST_BUILT_PROGRAMS"

// Main is the TestMain of a package whose tests run the programs. It hides the host's configuration from them, and removes them when the
// tests have ended.
func Main(m *testing.M) {
	dir, err := os.MkdirTemp("", "pb")
	if err == nil {
		err = errors.Join(os.Chmod(dir, 0o755), hideHost(filepath.Join(dir, "postfix")))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Setenv(programsVariable, dir)
	os.Unsetenv("GOGC") // Agents must tune their collector as they do for users.
	code := m.Run()
	os.RemoveAll(dir)
	os.Exit(code)
}

// These variables replace /etc/postraft/postraft.cf and /etc/postfix as the defaults of the programs.
const (
	agentConfigVariable   = "POSTRAFT_CONFIG"
	postfixConfigVariable = "MAIL_CONFIG"
)

// defaultServices is the master.cf of the default instance. It has enough services that "postraft check" finds no problem.
const defaultServices = `smtp     inet n - n - - smtpd
cleanup  unix n - n - 0 cleanup
qmgr     unix n - n - 1 qmgr
rewrite  unix - - n - - trivial-rewrite
proxymap unix - - n - - proxymap
smtp     unix - - n - - smtp
relay    unix - - n - - smtp
local    unix - n n - - local
virtual  unix - n n - - virtual
error    unix - - n - - error
`

// hideHost keeps the host's own configuration from the programs, because the host may be a relay that runs postraft. Their default
// Postfix instance becomes a new one in dir, which uses no raft table.
func hideHost(dir string) error {
	os.Setenv(agentConfigVariable, os.DevNull)
	if !HasPostfix() {
		return nil
	}

	os.Setenv(postfixConfigVariable, dir)
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	mainCF := installationSettings() + "myhostname = relay.invalid\nalias_maps =\n"
	if err := writeSettled(filepath.Join(dir, "main.cf"), mainCF); err != nil {
		return err
	}
	return writeSettled(filepath.Join(dir, "master.cf"), defaultServices)
}

// Environ returns the variables by which Main hides the host, followed by others. It is for a command that inherits no environment.
func Environ(others ...string) []string {
	hiding := []string{
		agentConfigVariable + "=" + os.Getenv(agentConfigVariable),
		postfixConfigVariable + "=" + os.Getenv(postfixConfigVariable),
	}
	return append(hiding, others...)
}

// Program returns the path of postraft or postraft-proxymap, which are in one directory that every user can read. The first call
// builds both, so a run that skips all its tests builds nothing.
func Program(t testing.TB, name string) string {
	t.Helper()
	dir := os.Getenv(programsVariable)
	if dir == "" {
		t.Fatal("kit.Program needs kit.Main as the TestMain of its package")
	}

	// The lock makes parallel tests wait for the first one's build. A child that was forked meanwhile shares the descriptor, so
	// closing would not be enough to unlock it.
	lock, err := os.Open(dir)
	Must(t, err)
	defer lock.Close()
	Must(t, syscall.Flock(int(lock.Fd()), syscall.LOCK_EX))
	defer syscall.Flock(int(lock.Fd()), syscall.LOCK_UN)

	path := filepath.Join(dir, name)
	if _, err := os.Stat(path); err != nil {
		buildPrograms(t, dir)
	}
	return path
}

// buildPrograms puts both programs into dir. It sets no compiler flags, so that it finds the packages that "go test" has compiled.
func buildPrograms(t testing.TB, dir string) {
	t.Helper()
	if built := os.Getenv(builtVariable); built != "" {
		// Other users may be unable to enter the source tree.
		for _, name := range []string{"postraft", "postraft-proxymap"} {
			CopyProgram(t, filepath.Join(built, name), filepath.Join(dir, name))
		}
		return
	}
	build := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", dir,
		"postraft/cmd/postraft", "postraft/cmd/postraft-proxymap")
	output, err := build.CombinedOutput()
	if err != nil {
		t.Fatalf("build the programs: %v\n%s", err, output)
	}
}

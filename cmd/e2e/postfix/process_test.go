package postfix

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// cpu returns the processor time that a process has used, in clock ticks.
func cpu(t *testing.T, pid int) int {
	t.Helper()
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(stat), ") ")
	fields := strings.Fields(rest)
	user, _ := strconv.Atoi(fields[11])
	system, _ := strconv.Atoi(fields[12])
	return user + system
}

// residentKB returns the memory of a process.
func residentKB(t *testing.T, pid int) int {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(status), "VmRSS:")
	kb, err := strconv.Atoi(strings.Fields(rest)[0])
	if err != nil {
		t.Fatal(err)
	}
	return kb
}

// started waits until a front end has reported to master(8) and given up root. The agent answers its clients before that.
func (f *fixture) started(pid int) {
	f.t.Helper()
	testkit.Eventually(f.t, "start of the front end", func() error {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		if err != nil {
			return err
		}
		for _, name := range []string{"Uid:", "Gid:"} {
			_, rest, _ := strings.Cut(string(status), name)
			if ids := strings.Fields(rest)[:4]; slices.Contains(ids, "0") {
				return fmt.Errorf("%s %s: still root", name, ids)
			}
		}
		return nil
	})
}

// TestFrontEnd_Rests ensures that the front end, with and without the agent, neither spins nor
// grows with 500 idle connections, and that a crash after some service is no "bad command startup".
func TestFrontEnd_Rests(t *testing.T) {
	testkit.Long(t)
	f := newFixture(t, nil)
	if err := f.found(); err != nil {
		t.Fatal(err)
	}
	var idle []*kit.Proxymap
	defer func() {
		for _, c := range idle {
			c.Close()
		}
	}()
	for range 500 {
		c := f.Proxymap("proxymap")
		idle = append(idle, c)
		if status, _, err := c.Lookup("raft:virtual", "alias@alias.test"); status != kit.StatusOK || err != nil {
			t.Fatalf("lookup: %s, %v", status, err)
		}
	}
	rest := func(what string) {
		t.Helper()
		pid := f.frontEnd()
		before := cpu(t, pid)
		time.Sleep(2 * time.Second) // the thing measured
		if used := cpu(t, pid) - before; used > 10 {
			t.Errorf("%s: %d ticks of processor time in 2 s without requests", what, used)
		}
		if kb := residentKB(t, pid); kb > 40<<10 {
			t.Errorf("%s: %d kB of memory", what, kb)
		}
	}
	rest("500 connections at the agent")
	f.agent.stop()
	for _, c := range idle { // they connect again
		if status, _, err := c.Lookup("raft:virtual", "alias@alias.test"); status != kit.StatusRetry || err != nil {
			t.Fatalf("lookup without the agent: %s, %v", status, err)
		}
	}
	rest("500 connections at the front end")
	f.agent.start()
	testkit.Eventually(t, "recovery", func() error {
		status, _, err := idle[0].Lookup("raft:virtual", "alias@alias.test")
		if status != kit.StatusOK || err != nil {
			return fmt.Errorf("lookup: %s, %v", status, err)
		}
		return nil
	})
	pid := f.frontEnd()
	f.started(pid)
	if err := unix.Kill(pid, unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "service after a crash", f.found)
	f.AwaitLog("killed by signal 9")
	f.quiet("throttling", "status update", "panic:")
}

// TestFrontEnd_Confined ensures that -u and -c are obeyed and that the agent and the stock service are
// still reached, also after the agent was restarted.
func TestFrontEnd_Confined(t *testing.T) {
	f := newFixture(t, func(f *fixture) { f.master.Chroot = "y" })
	for range 2 {
		testkit.Eventually(t, "lookup", f.found)
		if out, status := f.postmap("-q", "root", "unix:passwd.byname"); !strings.HasPrefix(out, "root:x:0:") {
			t.Errorf("local table: %q, status %d", out, status)
		}
		f.agent.stop()
		f.agent.start()
	}
	testkit.Eventually(t, "lookup", f.found)
	pid := f.frontEnd()
	f.started(pid)
	root, err := os.Readlink(fmt.Sprintf("/proc/%d/root", pid))
	if err != nil || root != filepath.Join(f.Dir, "q") {
		t.Errorf("root directory of the process: %s, %v", root, err)
	}
	f.quiet("panic:", "throttling")
}

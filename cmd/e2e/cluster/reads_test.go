package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
)

// TestReads_ShowEveryAnsweredChange ensures that what was answered on one relay is shown on every other one at once, by each
// command that reads. Without a leader they show what the relay has, and say how old it may be.
func TestReads_ShowEveryAnsweredChange(t *testing.T) {
	t.Parallel()
	relays := clitest.StartRelays(t, 3)
	for i := range 14 {
		from, to := relays[i%3], relays[(i+1+i/3%2)%3]
		table, value := fmt.Sprint("t", i), fmt.Sprint("v", i)
		if r := from.RunIn("k "+value+"\n", "table", "import", table, "-"); r.Code != cli.ExitOK {
			t.Fatalf("import: %+v", r)
		}
		var got string
		switch i % 7 {
		case 0:
			got = to.OK("get", table, "K")
		case 1:
			got = to.OK("list", table)
		case 2:
			got = to.OK("table", "export", table)
		case 3:
			got = to.RunIn("", "table", "diff", table, "-").Out
		case 4:
			got = to.OK("history", table, "k")
		case 5:
			got = to.OK("table", "list") + value
		case 6:
			got = to.OK("table", "info", table) + value
		}
		if !strings.Contains(got, value) || i%7 > 4 && !strings.Contains(got, table+" ") && !strings.Contains(got, table+"\n") {
			t.Errorf("%s does not show table %s of %s: %s", to.Name, table, from.Name, got)
		}
		from.OK("put", table, "k", "new")
		if got := to.OK("get", table, "k"); got != "new\n" {
			t.Errorf("%s does not show an entry of %s: %s", to.Name, from.Name, got)
		}
	}

	left := relays[0]
	left.OK("put", "--wait-all", "t0", "k", "last")
	for _, r := range relays {
		if got := r.OK("get", "--local", "t0", "k"); got != "last\n" {
			t.Errorf("%s after put --wait-all: %q", r.Name, got)
		}
	}
	for _, r := range relays[1:] {
		r.Kill()
	}
	for _, args := range [][]string{{"get", "t0", "K"}, {"list", "t0"}, {"table", "export", "t0"}, {"table", "info", "t0"},
		{"history", "t0", "k"}, {"table", "list"}} {
		r := left.Run(args...)
		if r.Code != cli.ExitOK || !strings.Contains(r.Out, "t0") && !strings.Contains(r.Out, "last") {
			t.Errorf("%q without a leader: %+v", args, r)
		}
		if strings.Count(r.Err, "\n") != 1 || !strings.Contains(r.Err, "postraft: warning: n1 is answering from its local copy") ||
			!strings.Contains(r.Err, "has had no leader for ") {
			t.Errorf("%q without a leader warns: %q", args, r.Err)
		}
		left.OK(append(args, "--local")...)
	}
	left.Fails(cli.ExitTempFail, []string{"has had no leader for "}, "get", "--consistent", "t0", "k")
	left.Fails(cli.ExitUsage, []string{"consistent", "local"}, "get", "--consistent", "--local", "t0", "k")
	left.Fails(cli.ExitUsage, []string{"unknown flag: --local"}, "put", "--local", "t0", "k", "v")
}

// TestWaitAll_NamesThoseThatLag ensures that a command which waits for all members says which of them do not show the change,
// and that the change is made.
func TestWaitAll_NamesThoseThatLag(t *testing.T) {
	t.Parallel()
	relays := clitest.StartRelays(t, 3)
	relays[0].OK("table", "create", "t")
	relays[0].OK("table", "create", "other")
	var stopped *clitest.Node // not the leader, so that writes continue
	for _, r := range relays[1:] {
		if r.Object("status")["state"] != "leader" {
			stopped = r
		}
	}
	// The applies change no entry, and the second does not even store a base. A pipeline that repeats a run must wait all the same.
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "t"), []byte("k w\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	commands := [][]string{{"put", "t", "k", "v"}, {"delete", "t", "k"}, {"table", "import", "t", "-"}, {"apply", dir}, {"apply", dir}}
	for _, args := range commands {
		kit.Suspend(t, stopped.Cmd.Process.Pid) // only briefly: nobody waits for a member that gossip calls failed
		r := relays[0].RunIn("k w\n", append(args, "--wait-all", "--timeout", "1s")...)
		relays[0].Failed(r, cli.ExitTempFail, []string{"the change is committed, but ", stopped.Name + " (no answer)",
			"status --all --wait-index "}, args...)
		stopped.Cmd.Process.Signal(syscall.SIGCONT)
		stopped.OK("put", "other", "k", "v", "--timeout", "50s")
	}
	if got := relays[0].OK("get", "t", "k"); got != "w\n" {
		t.Errorf("get: %q", got)
	}
	relays[0].OK("put", "--wait-all", "--timeout", "50s", "t", "k", "x")
	if got := stopped.OK("get", "--local", "t", "k"); got != "x\n" {
		t.Errorf("get --local: %q", got)
	}
}

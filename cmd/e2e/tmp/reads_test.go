package tmp

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	command "postraft/cmd/internal/cli"
)

// TestReads_ShowEveryAnsweredChange ensures that what was answered on one relay is shown on every other one at once, by each
// command that reads. Without a leader they show what the relay has, and say how old it may be.
func TestReads_ShowEveryAnsweredChange(t *testing.T) {
	t.Parallel()
	relays := startRelays(t, 3)
	for i := range 14 {
		from, to := relays[i%3], relays[(i+1+i/3%2)%3]
		table, value := fmt.Sprint("t", i), fmt.Sprint("v", i)
		if r := from.runIn("k "+value+"\n", "table", "import", table, "-"); r.code != command.ExitOK {
			t.Fatalf("import: %+v", r)
		}
		var got string
		switch i % 7 {
		case 0:
			got = to.ok("get", table, "K")
		case 1:
			got = to.ok("list", table)
		case 2:
			got = to.ok("table", "export", table)
		case 3:
			got = to.runIn("", "table", "diff", table, "-").out
		case 4:
			got = to.ok("history", table, "k")
		case 5:
			got = to.ok("table", "list") + value
		case 6:
			got = to.ok("table", "info", table) + value
		}
		if !strings.Contains(got, value) || i%7 > 4 && !strings.Contains(got, table+" ") && !strings.Contains(got, table+"\n") {
			t.Errorf("%s does not show table %s of %s: %s", to.name, table, from.name, got)
		}
		from.ok("put", table, "k", "new")
		if got := to.ok("get", table, "k"); got != "new\n" {
			t.Errorf("%s does not show an entry of %s: %s", to.name, from.name, got)
		}
	}

	left := relays[0]
	left.ok("put", "--wait-all", "t0", "k", "last")
	for _, r := range relays {
		if got := r.ok("get", "--local", "t0", "k"); got != "last\n" {
			t.Errorf("%s after put --wait-all: %q", r.name, got)
		}
	}
	for _, r := range relays[1:] {
		r.kill()
	}
	for _, args := range [][]string{{"get", "t0", "K"}, {"list", "t0"}, {"table", "export", "t0"}, {"table", "info", "t0"},
		{"history", "t0", "k"}, {"table", "list"}} {
		r := left.run(args...)
		if r.code != command.ExitOK || !strings.Contains(r.out, "t0") && !strings.Contains(r.out, "last") {
			t.Errorf("%q without a leader: %+v", args, r)
		}
		if strings.Count(r.err, "\n") != 1 || !strings.Contains(r.err, "postraft: warning: n1 shows its own tables") ||
			!strings.Contains(r.err, "heard of no leader for ") {
			t.Errorf("%q without a leader warns: %q", args, r.err)
		}
		left.ok(append(args, "--local")...)
	}
	left.fails(command.ExitTempFail, []string{"heard of no leader for "}, "get", "--consistent", "t0", "k")
	left.fails(command.ExitUsage, []string{"consistent", "local"}, "get", "--consistent", "--local", "t0", "k")
	left.fails(command.ExitUsage, []string{"unknown flag: --local"}, "put", "--local", "t0", "k", "v")
}

// TestWaitAll_NamesThoseThatLag ensures that a command which waits for all members says which of them do not show the change,
// and that the change is made.
func TestWaitAll_NamesThoseThatLag(t *testing.T) {
	t.Parallel()
	relays := startRelays(t, 3)
	relays[0].ok("table", "create", "t")
	relays[0].ok("table", "create", "other")
	var stopped *relay // not the leader, so that writes go on
	for _, r := range relays[1:] {
		if r.object("status")["state"] != "leader" {
			stopped = r
		}
	}
	for _, args := range [][]string{{"put", "t", "k", "v"}, {"delete", "t", "k"}, {"table", "import", "t", "-"}} {
		stopped.cmd.Process.Signal(syscall.SIGSTOP) // only briefly: nobody waits for a member that gossip calls failed
		r := relays[0].runIn("k w\n", append(args, "--wait-all", "--timeout", "1s")...)
		relays[0].failed(r, command.ExitTempFail, []string{"the change is made, but ", stopped.name + " (no answer)",
			"status --all --wait-index "}, args...)
		stopped.cmd.Process.Signal(syscall.SIGCONT)
		stopped.ok("put", "other", "k", "v", "--timeout", "50s")
	}
	if got := relays[0].ok("get", "t", "k"); got != "w\n" {
		t.Errorf("get: %q", got)
	}
	relays[0].ok("put", "--wait-all", "--timeout", "50s", "t", "k", "x")
	if got := stopped.ok("get", "--local", "t", "k"); got != "x\n" {
		t.Errorf("get --local: %q", got)
	}
}

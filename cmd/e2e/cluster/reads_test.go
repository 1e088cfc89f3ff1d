package cluster

import (
	"fmt"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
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

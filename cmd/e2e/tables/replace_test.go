package tables

import (
	"fmt"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
)

// TestReplace_Leaver ensures that a person is found, taken out of all aliases and out of nothing else, and put back.
func TestReplace_Leaver(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	n.OK("table", "create", "cache", "--max-entries", "9")
	n.OK("table", "create", "rules", "--type", "regexp")
	n.OK("token", "create", "bob")
	for table, text := range map[string]string{"access": "k REJECT ask bob@x", "cache": "k bob@x", "rules": "/^b/ bob@x",
		"virtual": "solo@x bob@x\nteam@x jimbob@x, Bob@X"} {
		n.RunIn(text+"\n", "table", "import", table, "-")
	}
	finds := func(virtual string) {
		t.Helper()
		if got := n.OK("find", "BOB"); got != "access\tk\tREJECT ask bob@x\ncache\tk\tbob@x\nrules\t00000001\t/^b/ bob@x\n"+virtual {
			t.Errorf("find:\n%s", got)
		}
	}
	const before = "virtual\tsolo@x\tbob@x\nvirtual\tteam@x\tjimbob@x, Bob@X\n"
	if r := n.Run("find", "team", "--table", "access", "--json"); r.Code != cli.ExitNotFound || r.Out != "[]\n" {
		t.Errorf("find nothing: %+v", r)
	}
	n.Fails(cli.ExitData, []string{"table list"}, "find", "bob", "--table", "none")
	n.Fails(cli.ExitUsage, []string{"--remove"}, "replace", "bob@x")
	n.Fails(cli.ExitData, []string{"not a single address"}, "replace", "bob@x", "a, b")
	n.Fails(cli.ExitNotFound, []string{"no entry"}, "replace", "bob", "eve")
	n.Fails(cli.ExitData, []string{`"solo@x" of table virtual`, "--force"}, "replace", "bob@x", "--remove")
	if r := n.Run("replace", "bob@x", "--remove", "--dry-run"); r.Code != cli.ExitData || !strings.Contains(r.Out, "-> jimbob@x\n") {
		t.Errorf("dry run: %+v", r)
	}
	finds(before)
	r := n.Run("replace", "bob@x", "--remove", "--force")
	_, undo, ok := strings.Cut(r.Out, "take it back with: postraft ")
	if !ok || r.Code != cli.ExitOK || strings.Count(r.Out, "skipped 1 entry") != 3 {
		t.Fatalf("replace: %+v", r)
	}
	finds("virtual\tteam@x\tjimbob@x\n")
	n.OK(strings.Fields(undo)...)
	n.Fails(cli.ExitNotFound, []string{"solo@x", "nothing was undone"}, strings.Fields(undo)...)
	n.Fails(cli.ExitUsage, []string{"--index"}, "undo")
	n.OK("undo", "--index", fmt.Sprint(n.Object("table", "drop", "virtual")["index"]))
	finds(before)
}

package tmp

import (
	"fmt"
	"strings"
	"testing"

	command "postraft/cmd/internal/cli"
)

// TestReplace_Leaver ensures that a person is found, taken out of all aliases and out of nothing else, and put back.
func TestReplace_Leaver(t *testing.T) {
	t.Parallel()
	n := startAgent(t)
	n.ok("table", "create", "cache", "--max-entries", "9")
	n.ok("table", "create", "rules", "--type", "regexp")
	n.ok("token", "create", "bob")
	for table, text := range map[string]string{"access": "k REJECT ask bob@x", "cache": "k bob@x", "rules": "/^b/ bob@x",
		"virtual": "solo@x bob@x\nteam@x jimbob@x, Bob@X"} {
		n.runIn(text+"\n", "table", "import", table, "-")
	}
	finds := func(virtual string) {
		t.Helper()
		if got := n.ok("find", "BOB"); got != "access\tk\tREJECT ask bob@x\ncache\tk\tbob@x\nrules\t00000001\t/^b/ bob@x\n"+virtual {
			t.Errorf("find:\n%s", got)
		}
	}
	const before = "virtual\tsolo@x\tbob@x\nvirtual\tteam@x\tjimbob@x, Bob@X\n"
	if r := n.run("find", "team", "--table", "access", "--json"); r.code != command.ExitNotFound || r.out != "[]\n" {
		t.Errorf("find nothing: %+v", r)
	}
	n.fails(command.ExitData, []string{"table list"}, "find", "bob", "--table", "none")
	n.fails(command.ExitUsage, []string{"--remove"}, "replace", "bob@x")
	n.fails(command.ExitData, []string{"not one address"}, "replace", "bob@x", "a, b")
	n.fails(command.ExitNotFound, []string{"no entry"}, "replace", "bob", "eve")
	n.fails(command.ExitData, []string{`"solo@x" of table virtual`, "--force"}, "replace", "bob@x", "--remove")
	if r := n.run("replace", "bob@x", "--remove", "--dry-run"); r.code != command.ExitData || !strings.Contains(r.out, "-> jimbob@x\n") {
		t.Errorf("dry run: %+v", r)
	}
	finds(before)
	r := n.run("replace", "bob@x", "--remove", "--force")
	_, undo, ok := strings.Cut(r.out, "take it back with: postraft ")
	if !ok || r.code != command.ExitOK || strings.Count(r.out, "skipped 1 entry") != 3 {
		t.Fatalf("replace: %+v", r)
	}
	finds("virtual\tteam@x\tjimbob@x\n")
	n.ok(strings.Fields(undo)...)
	n.fails(command.ExitNotFound, []string{"solo@x", "nothing was undone"}, strings.Fields(undo)...)
	n.fails(command.ExitUsage, []string{"--index"}, "undo")
	n.ok("undo", "--index", fmt.Sprint(n.object("table", "drop", "virtual")["index"]))
	finds(before)
}

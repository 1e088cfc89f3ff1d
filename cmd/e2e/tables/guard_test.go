package tables

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/dict/base/testkit"
)

// numbered returns the source text of entries number from up to to.
func numbered(from, to int) string {
	var text strings.Builder
	for i := from; i < to; i++ {
		fmt.Fprintf(&text, "user%d 192.0.2.%d\n", i, i)
	}
	return text.String()
}

// TestImport_Guard ensures that no import empties a table, or takes out more than the table's setting allows, unless it is
// forced; and that the agent's log tells of each import.
func TestImport_Guard(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	refused := func(in, table string, numbers string, args ...string) {
		t.Helper()
		args = append([]string{"table", "import", table, "-"}, args...)
		before := n.OK("table", "export", table)
		n.Failed(n.RunIn(in, args...), cli.ExitData, []string{numbers, "nothing was changed", "--force",
			"postraft table set " + table + " --max-removal"}, args...)
		if after := n.OK("table", "export", table); after != before {
			t.Errorf("the refused import has left %q", after)
		}
	}
	imported := func(in, table, counts string, args ...string) {
		t.Helper()
		args = append([]string{"table", "import", table, "-"}, args...)
		if r := n.RunIn(in, args...); r != (clitest.Result{Out: table + ": " + counts + " unchanged\n"}) {
			t.Errorf("postraft %v: %+v, want %s", args, r, counts)
		}
	}
	imported("# none yet\n", "t", "0 added, 0 changed, 0 removed, 0")
	imported(numbered(0, 20), "t", "20 added, 0 changed, 0 removed, 0")
	refused("", "t", "20 of 20 entries")
	refused(numbered(0, 9), "t", "11 of 20 entries, and its max-removal is 50%")
	refused(numbered(11, 40), "t", "11 of 20 entries") // other keys do not make up for those that go
	imported(numbered(0, 10), "t", "0 added, 0 changed, 10 removed, 10")
	imported(numbered(0, 1), "t", "0 added, 0 changed, 9 removed, 1") // a small table
	refused(numbered(1, 100), "t", "1 of 1 entries")
	imported(numbered(1, 101), "t", "100 added, 0 changed, 1 removed, 0", "--force")

	if out := n.OK("table", "set", "t", "--max-removal", "5%"); out != "table        t\nmax removal  5%\n" {
		t.Errorf("table set: %q", out)
	}
	refused(numbered(7, 101), "t", "6 of 100 entries, and its max-removal is 5%")
	r := n.RunIn(numbered(7, 101), "table", "import", "t", "-", "--dry-run")
	if r.Code != 0 || r.Out != "t: 0 added, 0 changed, 6 removed, 94 unchanged (dry run: nothing was changed)\n" ||
		!strings.Contains(r.Err, "would be refused: ") || !strings.Contains(r.Err, "6 of 100 entries") {
		t.Errorf("dry run: %+v", r)
	}
	imported(numbered(6, 101), "t", "0 added, 0 changed, 5 removed, 95")
	n.OK("table", "set", "t", "--max-removal", "99%")
	refused("", "t", "95 of 95 entries")
	imported(numbered(100, 101), "t", "0 added, 0 changed, 94 removed, 1")
	n.OK("table", "set", "t", "--max-removal", "100%")
	imported("", "t", "0 added, 0 changed, 1 removed, 0")
	imported(numbered(100, 101), "t", "1 added, 0 changed, 0 removed, 0")
	n.OK("table", "set", "t", "--max-removal", "99%")
	for _, bad := range []string{"0%", "101%", "half", "-5", "off"} {
		n.Fails(cli.ExitUsage, []string{"percentage"}, "table", "set", "t", "--max-removal", bad)
	}

	imported("", "t", "0 added, 0 changed, 1 removed, 0", "--force")

	rules := strings.Repeat("192.0.2.1 OK\n", 5)
	imported(rules, "nets", "5 added, 0 changed, 0 removed, 0", "--type", "cidr")
	refused("# made by a script that failed\n", "nets", "5 of 5 entries")
	imported("# ours\n"+rules[:13], "nets", "0 added, 1 changed, 3 removed, 1")

	for _, line := range []string{
		`level=INFO msg="table imported" table=t way=import added=0 changed=0 removed=10 entries=10`,
		`level=WARN msg="import refused" table=t way=import err="import into t refused: it would delete 20 of 20 entries`,
	} {
		testkit.Eventually(t, "the log has the line "+line, func() error { return n.Child.Said(line) })
	}
}

// TestImport_Rules ensures that rules are not taken for keys, on any way into a table of fixed keys.
func TestImport_Rules(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "headers")
	if err := os.WriteFile(path, []byte("/^Subject:.*win/ REJECT\n/^List-Id:/ DUNNO\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	n := clitest.StartAgent(t, "--watch-file", "watched="+path)
	for _, args := range [][]string{{}, {"--dry-run"}, {"--merge"}} {
		n.Fails(cli.ExitData, []string{"2 of 2 entries look like rules", "add --type regexp or pcre", "--force"},
			append([]string{"table", "import", "headers", path}, args...)...)
	}
	testkit.Eventually(t, "the watched file is refused", func() error { return n.Child.Said("of type regexp or pcre; add --type regexp") })
	if out := n.OK("table", "list", "--json"); out != "[]\n" {
		t.Errorf("there are tables: %s", out)
	}
	n.OK("table", "import", "headers", path, "--type", "pcre")
	n.OK("table", "import", "keys", path, "--force")
}

// TestImport_Nothing ensures that a text without an entry and without a comment makes no table, on any way in: the command that
// wrote it may have failed, and Postfix would get "not found" for every key. A comment says that the list is empty on purpose.
func TestImport_Nothing(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "source")
	if err := os.WriteFile(path, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	n := clitest.StartAgent(t, "--watch-file", "watched="+path)
	why := []string{"the table does not exist", "no entries or comments"}
	for _, text := range []string{"", "\n", " \r\n\n"} {
		for _, args := range [][]string{{}, {"--merge"}, {"--lenient"}, {"--type", "cidr"}} {
			args = append([]string{"table", "import", "t", "-"}, args...)
			n.Failed(n.RunIn(text, args...), cli.ExitData, append(why, "postraft table create t "), args...)
		}
	}
	n.Failed(n.RunIn("\ufeff", "table", "import", "t", "-"), cli.ExitData, []string{"no entries or comments"})
	if r := n.RunIn("", "table", "import", "t", "-", "--dry-run"); r.Code != 0 || !strings.Contains(r.Err, "would be refused: ") {
		t.Errorf("dry run: %+v", r)
	}
	testkit.Eventually(t, "the status says why the watched file is not imported", func() error {
		out := n.OK("status")
		for _, words := range append(why, "postraft table create watched ", "WARNING: watch_file: cannot import "+path) {
			if !strings.Contains(out, words) {
				return fmt.Errorf("%s", out)
			}
		}
		return nil
	})
	if out := n.OK("table", "list", "--json"); out != "[]\n" {
		t.Fatalf("there are tables: %s", out)
	}

	imported := func(text, table string, args ...string) {
		t.Helper()
		r := n.RunIn(text, append([]string{"table", "import", table, "-"}, args...)...)
		if r != (clitest.Result{Out: table + ": 0 added, 0 changed, 0 removed, 0 unchanged\n"}) {
			t.Errorf("import of %q: %+v", text, r)
		}
	}
	imported("\n # nobody yet\n", "purpose")
	imported(n.OK("table", "export", "purpose"), "copy")
	imported("", "forced", "--force")
	n.OK("table", "create", "made")
	imported("", "made")
	n.OK("table", "create", "watched")
	testkit.Eventually(t, "the watched file agrees with the table", func() error {
		if out := n.OK("status"); strings.Contains(out, "watch_file") {
			return fmt.Errorf("%s", out)
		}
		return nil
	})
}

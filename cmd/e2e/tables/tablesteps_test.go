package tables

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
)

// These are the later steps of TestTable_Commands.

func testHistory(t *testing.T, n clitest.CLI) {
	n.RunIn("k 1\n", "table", "import", "w", "-")
	var info struct{ Version uint64 }
	n.Document(&info, "table", "info", "w")
	n.OK("put", "w", "K", "2")
	n.OK("delete", "w", "k")
	r := n.Run("--timeout", "1s", "history", "w", "K")
	// Under sudo, the user follows the node.
	events := regexp.MustCompile(`(?s)put +import +n1( \(\S+\))? +- +1\n.*put +command +n1( \(\S+\))? +1 +2\n.*delete +command +n1( \(\S+\))? +2 +-\n`)
	if r.Code != 0 || !events.MatchString(r.Out) {
		t.Errorf("history: %+v", r)
	}
	if out := n.OK("history", "w", "other"); !strings.HasPrefix(out, "INDEX") {
		t.Errorf("history of a key without one: %q", out)
	}
	n.Fails(cli.ExitData, []string{"table nosuch does not exist"}, "history", "nosuch", "k")
	n.Fails(cli.ExitData, []string{"table nosuch does not exist"}, "--json", "history", "nosuch", "k")
	if out := n.OK("table", "restore", "w", "--at-version", fmt.Sprint(info.Version), "--dry-run"); out !=
		"w: 1 added, 0 changed, 0 removed, 0 unchanged (dry run: nothing was changed)\n" {
		t.Errorf("restore --dry-run: %q", out)
	}
	n.Fails(cli.ExitNotFound, nil, "get", "w", "k")
	restored := regexp.MustCompile(`^w: as at index \d+, in place of version \d+: 1 added, 0 changed, 0 removed, 0 unchanged\n$`)
	if out := n.OK("table", "restore", "w", "--at-version", fmt.Sprint(info.Version)); !restored.MatchString(out) {
		t.Errorf("restore: %q", out)
	}
	if out := n.OK("get", "w", "k"); out != "1\n" {
		t.Errorf("get: %q", out)
	}
	n.RunIn("10.0.0.0/8 1\n", "table", "import", "--type", "cidr", "rules", "-")
	n.Document(&info, "table", "info", "rules")
	n.RunIn("10.0.0.0/8 1\n10.0.0.0/9 2\n", "table", "import", "--force", "rules", "-")
	n.RunIn("10.0.0.0/8 1\n", "table", "import", "--force", "rules", "-")
	versions := fmt.Sprintf(`^INDEX .*\n(\d+ +\S+Z +replace +import +n1 .*\n){2}%d +\S+Z +create +import +n1 `, info.Version)
	if out := n.OK("history", "rules"); !regexp.MustCompile(versions).MatchString(out) {
		t.Errorf("history of a table: %q", out)
	}
	var known struct {
		From     uint64
		Versions []struct{ Version uint64 }
	}
	if n.Document(&known, "history", "rules"); known.From != info.Version || len(known.Versions) != 2 ||
		known.Versions[0].Version != info.Version {
		t.Errorf("history of a table with --json: %+v", known)
	}
	var status struct {
		Tables []struct {
			Name     string
			Earliest uint64
		}
	}
	if n.Document(&status, "status"); !slices.Contains(status.Tables, struct {
		Name     string
		Earliest uint64
	}{"rules", info.Version}) {
		t.Errorf("status: %+v, want the earliest version of rules to be %d", status, info.Version)
	}
	n.OK("table", "drop", "rules")
	n.OK("put", "w", "--no-fold", "--", "\xff", "\x80")
	var exact struct{ Events []map[string]any }
	if n.Document(&exact, "history", "w", "--no-fold", "--", "\xff"); len(exact.Events) != 1 ||
		exact.Events[0]["key_base64"] != "/w==" || exact.Events[0]["value_base64"] != "gA==" {
		t.Errorf("history --json of what is not UTF-8: %v", exact)
	}
	n.Fails(cli.ExitData, []string{"table nosuch does not exist"}, "history", "nosuch")
	n.Fails(cli.ExitData, []string{"table nosuch does not exist"}, "history", "nosuch", "--limit", "1")
	n.Fails(cli.ExitData, []string{"no such raft table"}, "check", "nosuch")
	n.Fails(cli.ExitNotFound, []string{"no such raft table"}, "watch", "nosuch")
	n.Fails(cli.ExitUsage, []string{"the newest index is"}, "table", "restore", "w", "--at-version", "99999999")
	n.OK("table", "drop", "w")
}

func testRename(t *testing.T, n clitest.CLI) {
	n.RunIn("k 1\n", "table", "import", "old", "-")
	var was, is struct {
		Version uint64
		Digest  string
	}
	n.Document(&was, "table", "info", "old")
	n.OK("put", "old", "k", "2")
	n.OK("table", "set", "old", "--max-staleness", "1h")
	n.OK("table", "create", "taken")
	n.Fails(cli.ExitData, []string{"table rename old: ", "table exists: taken"}, "table", "rename", "old", "taken")
	n.Fails(cli.ExitData, []string{"a/b"}, "table", "rename", "old", "a/b")
	n.Fails(cli.ExitNotFound, []string{"table rename nosuch: ", "no such raft table"}, "table", "rename", "nosuch", "new")
	n.Fails(cli.ExitUsage, []string{"usage: postraft table rename OLD NEW"}, "table", "rename", "old")
	if out := n.OK("table", "rename", "old", "new"); out != "old: renamed; Postfix names it proxy:raft:new\n" {
		t.Errorf("rename: %q", out)
	}
	if got := n.Object("table", "rename", "new", "newer"); got["index"] == nil {
		t.Errorf("rename --json: %v", got)
	}
	n.Fails(cli.ExitNotFound, []string{"table old does not exist"}, "table", "info", "old")
	if out := n.OK("table", "info", "newer"); !strings.Contains(out, "max staleness  1h\n") {
		t.Errorf("settings of the renamed table: %s", out)
	}
	changes := regexp.MustCompile(`(?s)put +import +n1( \(\S+\))? +- +1\n.*put +command +n1( \(\S+\))? +1 +2\n`)
	if out := n.OK("history", "newer", "k"); !changes.MatchString(out) {
		t.Errorf("history of a key of the renamed table: %s", out)
	}
	if out := n.OK("history", "newer"); strings.Count(out, " rename  rename ") != 2 {
		t.Errorf("history of the renamed table: %s", out)
	}
	n.OK("table", "restore", "newer", "--at-version", fmt.Sprint(was.Version))
	if n.Document(&is, "table", "info", "newer"); is.Digest != was.Digest {
		t.Errorf("restored to %+v, want %+v", is, was)
	}
	n.OK("table", "drop", "newer")
	n.OK("table", "drop", "taken")
}

func testOneLineEach(t *testing.T, n clitest.CLI) {
	n.OK("table", "create", "lines")
	n.OK("put", "lines", "k", "v\nfake\tvalue")
	n.OK("put", "lines", "k\tfake", "a@x,\tb@x")
	source := sourceFile(t, "")
	for _, c := range []struct {
		want string
		args []string
	}{
		{`"v\nfake\tvalue"`, []string{"get", "lines", "k"}},
		{"a@x,\tb@x", []string{"get", "lines", "k\tfake"}}, // a continued line of source text looks like that
		{`k	"v\nfake\tvalue"` + "\n" + `"k\tfake"	a@x,	b@x`, []string{"list", "lines"}},
		{`-k	"v\nfake\tvalue"` + "\n" + `-"k\tfake"	a@x,	b@x`, []string{"table", "diff", "lines", source}},
	} {
		if r := n.Run(c.args...); r.Out != c.want+"\n" {
			t.Errorf("%q: %s, want %s", c.args, r.Out, c.want)
		}
	}
	if out := n.OK("history", "lines", "k"); strings.Count(out, "\n") != 2 || !strings.Contains(out, `"v\nfake\tvalue"`) {
		t.Errorf("history: %s", out)
	}
	if out := n.OK("get", "--explain", "lines", "k"); !strings.Contains(out, `"v\nfake\tvalue"`) {
		t.Errorf("get --explain: %s", out)
	}
	if got := n.Object("get", "lines", "k"); got["value"] != "v\nfake\tvalue" {
		t.Errorf("get --json: %v", got)
	}
	n.OK("table", "drop", "lines")
}

func testDiff(t *testing.T, n clitest.CLI) {
	n.RunIn("a 1\nb 2\nc 3\n", "table", "import", "d", "-")
	if r := n.RunIn("c 3\nb 2\na 1\n", "table", "diff", "d", "-"); r != (clitest.Result{}) {
		t.Errorf("diff of equal tables: %+v", r)
	}
	if r := n.RunIn("a 1\nb 9\nx 0\n", "table", "diff", "d", "-"); r != (clitest.Result{Code: 1, Out: "-b\t2\n+b\t9\n-c\t3\n+x\t0\n", Err: ""}) {
		t.Errorf("diff: %+v", r)
	}
	if r := n.RunIn("a 1\nb 9\nc 3\n", "--json", "table", "diff", "d", "-"); r.Code != 1 ||
		strings.Join(strings.Fields(r.Out), "") != `[{"key":"b","old":"2","new":"9"}]` {
		t.Errorf("diff --json: %+v", r)
	}
	n.OK("table", "create", "latin1")
	n.OK("put", "latin1", "k", "\xff")
	if r := n.RunIn("k 1\n", "--json", "table", "diff", "latin1", "-"); !strings.Contains(r.Out, `"old_base64":"/w=="`) {
		t.Errorf("diff --json of a value that is not UTF-8: %+v", r)
	}
	n.OK("table", "drop", "latin1")
	n.Fails(cli.ExitUsage, []string{"the table name is empty"}, "put", "", "k", "v")
	if r := n.RunIn("a 1\n", "table", "diff", "nosuch", "-"); r != (clitest.Result{Code: 1, Out: "+a\t1\n", Err: ""}) {
		t.Errorf("diff with no table: %+v", r)
	}
	if out := n.OK("list", "d"); out != "a\t1\nb\t2\nc\t3\n" {
		t.Errorf("diff changed the table: %q", out)
	}
}

func testExport(t *testing.T, n clitest.CLI) {
	n.OK("table", "create", "odd")
	for _, kv := range [][2]string{{"plain", "v"}, {"Capital", "v"}, {"with blank", "v"}, {"#hash", "v"},
		{"\xff\xfe", "\x80"}, {"line", "a\nb"}} {
		n.OK("put", "--no-fold", "odd", "--", kv[0], kv[1])
	}
	n.Fails(cli.ExitData, []string{"the value is empty"}, "put", "odd", "empty", "")
	exported := n.Run("table", "export", "odd")
	if exported.Code != cli.ExitOK || strings.Count(exported.Err, "will not read the entry") != 5 {
		t.Errorf("want a warning for each entry but the plain one: %+v", exported)
	}
	if r := n.RunIn(exported.Out, "table", "import", "copy", "-"); r.Code != 0 {
		t.Fatalf("import of an export: %+v", r)
	}
	var odd, copied map[string]any
	n.Document(&odd, "table", "info", "odd")
	n.Document(&copied, "table", "info", "copy")
	if odd["digest"] != copied["digest"] || odd["entries"] != 6.0 {
		t.Errorf("export and import: %v became %v", odd, copied)
	}
	n.Fails(cli.ExitNotFound, []string{"table nosuch does not exist"}, "table", "export", "nosuch")
}

func testList(t *testing.T, n clitest.CLI) {
	n.RunIn("a.x 1\na.y 2\nb 3\n", "table", "import", "l", "-")
	if out := n.OK("list", "l", "--prefix", "a."); out != "a.x\t1\na.y\t2\n" {
		t.Errorf("list --prefix: %q", out)
	}
	var rows []map[string]string
	n.Document(&rows, "list", "l", "--prefix", "b")
	if !reflect.DeepEqual(rows, []map[string]string{{"key": "b", "value": "3"}}) {
		t.Errorf("list --json: %v", rows)
	}
	n.Document(&rows, "list", "odd", "--prefix", "\xff")
	if len(rows) != 1 || rows[0]["key_base64"] != "//4=" || rows[0]["value_base64"] != "gA==" {
		t.Errorf("list --json of what is not UTF-8: %v", rows)
	}
	n.Document(&rows, "list", "l", "--prefix", "none")
	if len(rows) != 0 {
		t.Errorf("empty list: %v", rows)
	}
	n.Fails(cli.ExitNotFound, []string{"no such raft table"}, "list", "nosuch")
}

func testInfoAndDrop(t *testing.T, n clitest.CLI) {
	var tables []map[string]any
	n.Document(&tables, "table", "list")
	if len(tables) != 6 || clitest.Fields(tables[0]) != "bytes digest entries name type version" || tables[0]["name"] != "copy" {
		t.Errorf("table list --json: %v", tables)
	}
	if got := n.Object("table", "info", "l"); got["entries"] != 3.0 || got["type"] != "hash" || got["bytes"] != 10.0 {
		t.Errorf("table info --json: %v", got)
	}
	if out := n.OK("table", "list"); strings.Count(out, "\n") != 7 || !strings.HasPrefix(out, "TABLE ") {
		t.Errorf("table list: %q", out)
	}
	if out := n.OK("table", "info", "l"); !strings.Contains(out, "entries  3\n") {
		t.Errorf("table info: %q", out)
	}
	n.OK("table", "drop", "l")
	n.Fails(cli.ExitNotFound, []string{"table drop l:"}, "table", "drop", "l")
	n.Fails(cli.ExitNotFound, []string{"table l does not exist", "postraft table list"}, "table", "info", "l")
}

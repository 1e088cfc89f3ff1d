package tables

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/client"
)

// TestTable_Commands walks through everything that can be done with tables on a node that runs for real.
func TestTable_Commands(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	t.Run("create", func(t *testing.T) { testCreate(t, n.CLI.In(t)) })
	t.Run("set", func(t *testing.T) { testSet(t, n.CLI.In(t)) })
	t.Run("put, get, delete", func(t *testing.T) { testEntries(t, n.CLI.In(t)) })
	t.Run("import", func(t *testing.T) { testImport(t, n.CLI.In(t)) })
	t.Run("watch, history, restore", func(t *testing.T) { testHistory(t, n.CLI.In(t)) })
	t.Run("rename", func(t *testing.T) { testRename(t, n.CLI.In(t)) })
	t.Run("one line each", func(t *testing.T) { testOneLineEach(t, n.CLI.In(t)) })
	t.Run("diff", func(t *testing.T) { testDiff(t, n.CLI.In(t)) })
	t.Run("export", func(t *testing.T) { testExport(t, n.CLI.In(t)) })
	t.Run("list", func(t *testing.T) { testList(t, n.CLI.In(t)) })
	t.Run("info, list of tables, drop", func(t *testing.T) { testInfoAndDrop(t, n.CLI.In(t)) })
}

// sourceFile returns the path of a new file with the given text.
func sourceFile(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "source")
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

func testCreate(t *testing.T, n clitest.CLI) {
	if out := n.OK("table", "create", "made"); out != "made: created; Postfix names it proxy:raft:made\n" {
		t.Errorf("got %q", out)
	}
	n.Fails(cli.ExitData, []string{"table create made:", "exists"}, "table", "create", "made")
	n.Fails(cli.ExitData, []string{"a/b"}, "table", "create", "a/b")
	n.Fails(cli.ExitData, []string{"paper"}, "table", "create", "x", "--type", "paper")
	n.Fails(cli.ExitUsage, []string{"usage: postraft table create NAME"}, "table", "create")
}

func testSet(t *testing.T, n clitest.CLI) {
	n.OK("table", "create", "cache", "--expire-after", "37d", "--max-entries", "2")
	for _, k := range []string{"a", "b", "c"} {
		n.OK("put", "cache", k, "v")
	}
	want := map[string]any{"max_entries": 2.0, "expire_after_ms": 37 * 86400e3, "write_deadline_ms": 0.0,
		"max_staleness_ms": 0.0, "max_removal_percent": 0.0}
	if got := n.Object("table", "info", "cache"); !reflect.DeepEqual(got["settings"], want) || got["entries"] != 2.0 ||
		got["evicted"] != 1.0 {
		t.Errorf("table info --json: %v", got)
	}
	if out := n.OK("table", "info", "cache"); !strings.Contains(out, "write deadline  100ms (not set)\n") ||
		!strings.Contains(out, "expire after    37d\n") {
		t.Errorf("table info: %q", out)
	}
	const settings = `table           cache
expire after    37d
expired         0
evicted         1
write deadline  1s
max staleness   14d
`
	out := n.OK("table", "set", "cache", "--max-entries", "off", "--write-deadline", "1s", "--max-staleness", "2w")
	if out != settings {
		t.Errorf("table set: %q", out)
	}
	if got := n.Object("table", "set", "cache", "--write-deadline", "off"); got["index"] == nil {
		t.Errorf("table set --json: %v", got)
	}
	file := filepath.Join(t.TempDir(), "snapshot")
	n.OK("snapshot", "save", file)
	n.OK("table", "drop", "cache")
	n.Restore(file, "--table", "cache")
	if out := n.OK("table", "info", "cache"); !strings.Contains(out, "max staleness   14d\n") {
		t.Errorf("table info after a restore: %q", out)
	}
	n.Fails(cli.ExitUsage, []string{"nothing to set"}, "table", "set", "cache")
	n.Fails(cli.ExitUsage, []string{"--expire-after", "90s"}, "table", "set", "cache", "--expire-after", "7")
	n.Fails(cli.ExitData, []string{"10ms to 5s"}, "table", "set", "cache", "--write-deadline", "1m")
	n.Fails(cli.ExitNotFound, []string{"no such raft table"}, "table", "set", "nosuch", "--max-entries", "1")
	n.Fails(cli.ExitData, []string{"only max-staleness, max-removal and on-problem"}, "table", "create", "rules", "--type", "pcre",
		"--max-entries", "1")
	n.OK("table", "drop", "cache")
}

func testEntries(t *testing.T, n clitest.CLI) {
	n.OK("put", "made", "Info@Example.COM", "a value")
	if out := n.OK("get", "made", "INFO@example.com"); out != "a value\n" {
		t.Errorf("get: %q", out)
	}
	if out := n.OK("get", "--consistent", "made", "info@example.com"); out != "a value\n" {
		t.Errorf("get --consistent: %q", out)
	}
	n.OK("put", "--no-fold", "made", "Exact", "1")
	n.Fails(cli.ExitNotFound, []string{"--no-fold"}, "get", "made", "Exact")
	if r := n.Run("get", "made", "Missing"); r.Code != cli.ExitNotFound || r.Out+r.Err != "" {
		t.Errorf("get of a key that is not there: %+v, want exit 1 and silence", r)
	}
	if out := n.OK("get", "--no-fold", "made", "Exact"); out != "1\n" {
		t.Errorf("get --no-fold: %q", out)
	}
	if got := n.Object("get", "made", "info@example.com"); got["table"] != "made" || got["found"] != true ||
		got["key"] != "info@example.com" || got["value"] != "a value" {
		t.Errorf("get --json: %v", got)
	}
	if r := n.Run("--json", "get", "made", "nosuch"); r.Code != cli.ExitNotFound || !strings.Contains(r.Out, `"found": false`) {
		t.Errorf("get --json of nothing: %+v", r)
	}
	n.OK("delete", "made", "INFO@example.com")
	n.Fails(cli.ExitNotFound, []string{`postraft: delete made: key "info@example.com" not found`}, "delete", "made",
		"info@example.com")
	// A table that is missing is never taken for a key that is missing.
	for _, args := range [][]string{{"get", "nosuch", "k"}, {"get", "--consistent", "nosuch", "k"},
		{"put", "nosuch", "k", "v"}, {"delete", "nosuch", "k"}} {
		n.Fails(cli.ExitData, []string{args[0] + " ", "table nosuch: no such raft table", "postraft table list"}, args...)
	}
	n.Fails(cli.ExitData, []string{"at most"}, "put", "made", strings.Repeat("k", 20000), "v")
	n.Fails(cli.ExitData, nil, "put", "made", "k\x00", "v")
}

func testImport(t *testing.T, n clitest.CLI) {
	source := sourceFile(t, "# sample\na  1\nB\t2\n  more\nc 3\n")
	var r struct {
		Table                              string
		Added, Changed, Removed, Unchanged int
		DryRun                             bool `json:"dry_run"`
	}
	n.Document(&r, "table", "import", "--dry-run", "t", source)
	if got := fmt.Sprintf("%+v", r); got != "{Table:t Added:3 Changed:0 Removed:0 Unchanged:0 DryRun:true}" {
		t.Errorf("dry run: %s", got)
	}
	n.Fails(cli.ExitNotFound, []string{"table t does not exist"}, "table", "info", "t")
	if out := n.OK("table", "import", "t", source); out != "t: 3 added, 0 changed, 0 removed, 0 unchanged\n" {
		t.Errorf("import: %q", out)
	}
	if out := n.OK("list", "t"); out != "a\t1\nb\t2  more\nc\t3\n" {
		t.Errorf("list: %q", out)
	}
	if r := n.RunIn("a 1\nc 4\nd 5\n", "table", "import", "t", "-"); r.Out != "t: 1 added, 1 changed, 1 removed, 1 unchanged\n" {
		t.Errorf("import again: %+v", r)
	}
	if r := n.RunIn("a 9\n", "table", "import", "--merge", "t", "-"); r.Out != "t: 0 added, 1 changed, 0 removed, 0 unchanged\n" {
		t.Errorf("import --merge: %+v", r)
	}
	dryRun := n.Run("table", "import", "--dry-run", "t", source)
	if dryRun.Code != cli.ExitOK || dryRun.Out != "t: 1 added, 2 changed, 1 removed, 0 unchanged (dry run: nothing was changed)\n" {
		t.Errorf("dry run: %+v", dryRun)
	}
	clitest.Has(t, dryRun.Err, "the import overwrites a,") // The merge has changed that entry.
	bad := sourceFile(t, "good 1\nlonely\ndup 1\ndup 2\n")
	n.Fails(cli.ExitData, []string{"table import t: " + bad + ": ", "line 2: ", "nothing was changed", "--lenient"}, "table",
		"import", "t", bad)
	dup := sourceFile(t, "dup 1\nother 1\nDUP 2\n")
	n.Fails(cli.ExitData, []string{"line 3: ", "line 1"}, "table", "import", "t", dup)
	if out := n.OK("list", "t"); out != "a\t9\nc\t4\nd\t5\n" {
		t.Errorf("a refused import changed the table: %q", out)
	}
	lenient := n.Run("table", "import", "--lenient", "--force", "t", bad)
	if lenient.Code != 0 || lenient.Out != "t: 2 added, 0 changed, 3 removed, 0 unchanged\n" ||
		strings.Count(lenient.Err, "postraft: warning: "+bad) != 2 {
		t.Errorf("import --lenient: %+v", lenient)
	}
	n.Fails(cli.ExitData, []string{"/nonexistent"}, "table", "import", "t", "/nonexistent")
}

// TestTable_CutImport ensures that an upload which breaks off changes nothing on a node that runs for real,
// though all of its frames up to then are good.
func TestTable_CutImport(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	n.RunIn("a 1\nb 2\n", "table", "import", "t", "-")
	for _, merge := range []string{"false", "true"} {
		conn, err := net.Dial("unix", filepath.Join(n.RunDir, api.AdminSocket))
		if err != nil {
			t.Fatal(err)
		}
		body := "\x02a\x00\x029" // one entry, and no end of the stream
		fmt.Fprintf(conn, "PUT /v1/tables/t?merge=%s HTTP/1.1\r\nHost: agent\r\nConnection: close\r\n", merge)
		fmt.Fprintf(conn, "Content-Type: application/vnd.postraft.entries\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
		reply, err := io.ReadAll(conn)
		conn.Close()
		if err != nil || !strings.HasPrefix(string(reply), "HTTP/1.1 503 ") || !strings.Contains(string(reply), "is truncated") {
			t.Errorf("reply to a cut import: %v %s", err, reply)
		}
		if out := n.OK("list", "t"); out != "a\t1\nb\t2\n" {
			t.Errorf("a cut import changed the table: %q", out)
		}
	}
}

// TestTable_DropAndBack ensures that the command which table drop names brings the table back, though other tables change on
// other nodes meanwhile.
func TestTable_DropAndBack(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	relays := clitest.StartRelays(t, 3)
	n := clitest.NewCLI(t, relays[0].RunDir)
	n.OK("table", "create", "busy")
	ctx, cancel := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	defer writing.Wait()
	defer cancel()
	for i := range 24 {
		writing.Go(func() {
			c := client.New(filepath.Join(relays[1+i%2].RunDir, api.AdminSocket), time.Minute)
			for ctx.Err() == nil {
				if err := c.Put(t.Context(), "busy", []byte{byte('a' + i)}, []byte("v"), false); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for range testkit.Size(5, 20) {
		n.OK("table", "create", "t")
		n.OK("put", "t", "k", "v")
		_, command, _ := strings.Cut(n.OK("table", "drop", "t"), "to bring it back: postraft ")
		n.OK(strings.Fields(command)...)
		if got := n.OK("get", "t", "k"); got != "v\n" {
			t.Errorf("got %q", got)
		}
		n.OK("table", "drop", "t")
	}
}

package tables

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
)

// TestRules_Commands walks through the life of tables whose keys are patterns, on a node that runs for real.
func TestRules_Commands(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	file := func(text string) string {
		path := filepath.Join(t.TempDir(), "rules")
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		return path
	}
	nets := "# our networks\n192.0.2.0/24   OK\n\n!10.0.0.0/8\n   REJECT not ours\n10.1.0.0/16 DUNNO\n"
	if out := n.OK("table", "create", "nets", "--type", "cidr"); !strings.Contains(out, "nets: created") {
		t.Errorf("create: %q", out)
	}
	if out := n.OK("table", "import", "nets", file(nets)); out != "nets: 6 added, 0 changed, 0 removed, 0 unchanged\n" {
		t.Errorf("import: %q", out)
	}
	if out := n.OK("table", "import", "nets", file(nets)); out != "nets: 0 added, 0 changed, 0 removed, 6 unchanged\n" {
		t.Errorf("import of the same: %q", out)
	}
	if out := n.OK("table", "export", "nets"); out != nets {
		t.Errorf("export: %q, want what was imported", out)
	}
	for key, want := range map[string]string{"192.0.2.77": "OK", "10.1.2.3": "DUNNO", "172.16.0.1": "REJECT not ours"} {
		if out := n.OK("get", "nets", key); out != want+"\n" {
			t.Errorf("get %s: %q, want %q", key, out, want)
		}
	}
	for _, key := range []string{"10.2.0.1", "::1", "word"} {
		if r := n.Run("get", "nets", key); r.Code != cli.ExitNotFound || r.Out+r.Err != "" {
			t.Errorf("get %s: %+v, want exit 1 and silence", key, r)
		}
	}
	n.Fails(cli.ExitConfig, []string{"table nets", "cannot be updated entry by entry", "postraft table import NAME FILE"}, "put",
		"nets", "word", "x")
	n.Fails(cli.ExitConfig, []string{"table nets", "cannot be updated entry by entry", "postraft table import NAME FILE"},
		"delete", "nets", "word")
	n.Fails(cli.ExitData, []string{"line 1: bad mask length", "line 3: no lookup result", "nothing was changed"}, "table",
		"import", "nets", file("1.2.3.4/40 x\n\n1.2.3.4\n"))
	n.Fails(cli.ExitData, []string{"cannot be merged"}, "table", "import", "nets", file(nets), "--merge")

	if r := n.Run("table", "import", "senders", "--type", "pcre", "--lenient",
		file("/^(\\w+)-info@EXAMPLE\\.com$/ $1@example.net\n/(/ bad\n/\\bfoo\\b/i Foo\n")); r.Code != cli.ExitOK ||
		!strings.Contains(r.Err, "line 2") {
		t.Errorf("lenient import: %+v", r)
	}
	if out := n.OK("get", "senders", "Sales-Info@Example.com"); out != "Sales@example.net\n" {
		t.Errorf("get keeps the case of the key: %q", out)
	}
	out := n.OK("get", "--explain", "senders", "Sales-Info@Example.com")
	for _, word := range []string{"Sales-Info@Example.com", "Sales@example.net", `line 1: /^(\w+)-info`, "as of index",
		"on the leader"} {
		if !strings.Contains(out, word) {
			t.Errorf("explain does not say %q: %s", word, out)
		}
	}
	if r := n.Run("--json", "get", "--explain", "senders", "a Foo"); r.Code != cli.ExitNotFound ||
		!strings.Contains(r.Out, `"found": false`) {
		t.Errorf("explain of what no rule matches: %+v", r)
	}
	if r := n.Run("table", "diff", "nets", file(strings.Replace(nets, "OK", "DUNNO", 1)+
		"::/0 v6\n")); r.Code != cli.ExitNotFound || r.Out != "-2\t192.0.2.0/24   OK\n+2\t192.0.2.0/24   DUNNO\n+7\t::/0 v6\n" {
		t.Errorf("diff: %+v", r)
	}
	if r := n.Run("table", "diff", "nets", file(nets)); r.Code != cli.ExitOK || r.Out != "" {
		t.Errorf("diff of the same: %+v", r)
	}
	if out := n.OK("list", "senders"); !strings.HasPrefix(out, "00000001\t/^(") {
		t.Errorf("list: %q", out)
	}
	n.Fails(cli.ExitData, []string{"exists", "cidr"}, "table", "import", "nets", file("/a/ b\n"), "--type", "regexp")
}

// TestExplain_Hash ensures that a lookup in a table of fixed keys is explained with its folding.
func TestExplain_Hash(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	n.OK("table", "create", "h")
	n.OK("put", "h", "info@example.com", "here")
	out := n.OK("get", "--explain", "h", "INFO@Example.com")
	for _, word := range []string{"info@example.com (folded)", "here", "the entry of this key"} {
		if !strings.Contains(out, word) {
			t.Errorf("explain does not say %q: %s", word, out)
		}
	}
	if r := n.Run("get", "--explain", "h", "nosuch"); r.Code != cli.ExitNotFound || !strings.Contains(r.Out, "no such key") {
		t.Errorf("explain of nothing: %+v", r)
	}
}

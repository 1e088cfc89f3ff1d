package tables

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
)

// TestSnapshot_Commands ensures that a saved file is whole, can be inspected and restored, in all and in part,
// and that a damaged one changes nothing.
func TestSnapshot_Commands(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	dir := t.TempDir()
	file := filepath.Join(dir, "all.snap")
	n.RunIn("k 1\n", "table", "import", "a", "-")
	n.RunIn("k 2\n", "table", "import", "b", "-")
	if out := n.OK("snapshot", "save", file); !strings.Contains(out, file+": sound; log index") || !strings.Contains(out, "\na ") {
		t.Errorf("save: %q", out)
	}
	left, err := os.ReadDir(dir)
	if err != nil || len(left) != 1 {
		t.Errorf("save left %v, %v", left, err)
	}
	info := n.Object("snapshot", "inspect", file)
	if clitest.Fields(info) != "created file index node tables term version" || info["node"] != "n1" || len(info["tables"].([]any)) != 2 {
		t.Errorf("inspect --json: %v", info)
	}
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if r := n.Run("snapshot", "save", "-"); r.Code != 0 || !strings.HasPrefix(r.Out, "postraft snapshot\n") {
		t.Errorf("save to standard output: exit %d, %s", r.Code, r.Err)
	}

	away := clitest.NewCLI(t, "/nonexistent")
	away.Fails(cli.ExitNoAgent, []string{"snapshot save"}, "snapshot", "save", file)
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 {
		t.Errorf("a save that failed left %v, %v", left, err)
	}
	if now, err := os.ReadFile(file); err != nil || string(now) != string(whole) {
		t.Errorf("a save that failed changed the old file: %v", err)
	}

	n.OK("put", "a", "k", "new")
	n.OK("put", "b", "k", "new")
	n.OK("table", "create", "c")
	for name, bad := range map[string][]byte{
		"cut": whole[:len(whole)-3],
		"changed": append(append([]byte{}, whole[:len(whole)/2]...),
			append([]byte{whole[len(whole)/2] ^ 1}, whole[len(whole)/2+1:]...)...),
		"foreign": []byte("#!/bin/sh\n"),
	} {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, bad, 0o644); err != nil {
			t.Fatal(err)
		}
		n.Fails(cli.ExitData, []string{"snapshot inspect " + path, "invalid snapshot"}, "snapshot", "inspect", path)
		n.Fails(cli.ExitData, []string{"snapshot restore " + path, "invalid snapshot", "nothing was changed"}, "snapshot", "restore", path)
	}
	n.Fails(cli.ExitData, []string{"nosuch"}, "snapshot", "restore", file, "--table", "nosuch")
	n.Fails(cli.ExitData, []string{dir + " is a directory; ", "postraft apply DIR\n"}, "table", "import", "a", dir)
	for _, args := range [][]string{{"table", "diff", "a", dir}, {"snapshot", "inspect", dir}} {
		n.Fails(cli.ExitData, []string{dir + " is a directory\n"}, args...)
	}
	n.Fails(cli.ExitData, []string{"/nonexistent"}, "snapshot", "inspect", "/nonexistent")
	n.Fails(cli.ExitData, []string{"/nonexistent"}, "snapshot", "save", "/nonexistent/file")
	if out := n.OK("get", "a", "k"); out != "new\n" {
		t.Errorf("a refused restore changed the table: %q", out)
	}

	if out := n.Restore(file, "--table", "a"); out != "a: restored\n" {
		t.Errorf("restore --table: %q", out)
	}
	if a, b := n.OK("get", "a", "k"), n.OK("get", "b", "k"); a != "1\n" || b != "new\n" {
		t.Errorf("after restore --table a: a is %q, b is %q", a, b)
	}
	if got := n.Object("snapshot", "restore", file); len(got["tables"].([]any)) != 2 {
		t.Errorf("restore --json: %v", got)
	}
	if b := n.OK("get", "b", "k"); b != "2\n" {
		t.Errorf("after restore: b is %q", b)
	}
	n.Fails(cli.ExitNotFound, []string{"table c does not exist"}, "table", "info", "c")
}

// TestSnapshot_RestoresAll ensures that a restored table is what the snapshot has, whatever became of it meanwhile.
func TestSnapshot_RestoresAll(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	file := filepath.Join(t.TempDir(), "all.snap")
	var source strings.Builder
	for i := range 50 {
		fmt.Fprintf(&source, "k%d v\n", i)
	}
	n.RunIn(source.String(), "table", "import", "limited", "-")
	n.RunIn("k v\n", "table", "import", "other", "-")
	n.OK("table", "set", "other", "--max-entries", "7")
	tables := func() string {
		var rows []map[string]any
		n.Document(&rows, "table", "list")
		text := ""
		for _, row := range rows {
			text += fmt.Sprint(row["name"], " ", row["type"], " ", row["entries"], " ", row["settings"], "\n")
		}
		return text
	}
	want := tables()
	n.OK("snapshot", "save", file)
	for _, args := range [][]string{nil, {"--table", "limited", "--table", "other"}} {
		n.OK("table", "set", "limited", "--max-entries", "10")
		n.OK("table", "drop", "other")
		n.OK("table", "create", "other", "--type", "cidr")
		if tables() == want {
			t.Fatal("the tables are as before")
		}
		r := n.Run(append([]string{"snapshot", "restore", file}, args...)...)
		if got := tables(); r.Code != cli.ExitOK || got != want {
			t.Errorf("restored with %q: exit %d: %s\n%swant\n%s", args, r.Code, r.Err, got, want)
		}
	}
}

// TestSnapshot_DryRunAndUndo ensures that a dry run predicts the counts of a restore without changing anything, and
// that the commands printed by the restore bring the previous tables back.
func TestSnapshot_DryRunAndUndo(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	file := filepath.Join(t.TempDir(), "all.snap")
	n.RunIn("a 1\nb 1\nc 1\nd 1\ne 1\nf 1\n", "table", "import", "edited", "-")
	n.RunIn("k 1\n", "table", "import", "lost", "-")
	n.RunIn("k 1\n", "table", "import", "same", "-")
	n.OK("snapshot", "save", file)
	n.RunIn("a 2\nb 2\nc 1\nx 1\n", "table", "import", "edited", "-", "--force")
	n.OK("table", "drop", "lost")
	n.RunIn("k 1\nl 1\n", "table", "import", "recent", "-")
	content := func() string {
		var rows []struct{ Name string }
		n.Document(&rows, "table", "list")
		text := ""
		for _, row := range rows {
			text += row.Name + "\n" + n.OK("table", "export", row.Name)
		}
		return text
	}
	before := content()
	counts := []string{
		"edited: 3 added, 2 changed, 1 removed\n",
		"lost: 1 added, 0 changed, 0 removed (new table)\n",
		"same: 0 added, 0 changed, 0 removed\n",
		"recent: 0 added, 0 changed, 2 removed (not in the snapshot",
	}

	clitest.Has(t, n.Restore(file, "--dry-run"), counts...)
	if out := n.Restore(file, "--dry-run", "--table", "edited"); strings.Contains(out, "recent") {
		t.Errorf("the dry run for one table mentions another: %s", out)
	}
	if after := content(); after != before {
		t.Fatalf("the dry run has changed the tables to:\n%s", after)
	}

	restore := n.Run("snapshot", "restore", file)
	clitest.Has(t, restore.Err, counts...)
	if content() == before {
		t.Fatalf("nothing was restored: %+v", restore)
	}
	for line := range strings.Lines(restore.Err) {
		if command, ok := strings.CutPrefix(line, "  postraft "); ok {
			n.OK(strings.Fields(command)...)
		}
	}
	if after := content(); after != before {
		t.Errorf("after the undo:\n%swant:\n%s", after, before)
	}
}

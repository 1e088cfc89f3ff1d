package tmp

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	command "postraft/cmd/internal/cli"

	"postraft/cluster/trust"
	"postraft/fsm"
)

// TestHistory_Undo ensures that the history in data of version 1.0 outlives the log, that it can be listed, and that undo takes
// back one change and no later one.
func TestHistory_Undo(t *testing.T) {
	t.Parallel()
	dir := shortDir(t)
	if err := os.CopyFS(filepath.Join(dir, "data"), os.DirFS("testdata/1.0.0/data")); err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(dir, "secret"), []byte(trust.NewSecret()))
	n := startAgentIn(t, dir)
	const key = "Info@example.com"
	first := fmt.Sprint(n.object("put", "virtual", key, "dora")["index"])
	n.ok("put", "virtual", key, "emil")
	n.ok("put", "virtual", "other", "x")
	n.ok("table", "drop", "clients")
	known := func() string {
		return n.ok("history", "virtual", key) + n.ok("history", "clients") + n.ok("history", "--json")
	}
	before := known()
	n.child.end(syscall.SIGTERM)
	n.ok("recover", "--data-dir", filepath.Join(dir, "data"), "--name", "n1", "--yes") // makes a snapshot and cuts the log
	n = startAgentIn(t, dir)
	if got := known(); got != before || !strings.Contains(got, "alice, bob") {
		t.Errorf("after the restart:\n%s\nbefore:\n%s", got, before)
	}

	for args, want := range map[string]string{
		"--limit 3 --since 7d":      "clients drop ;virtual put x;virtual put emil;",
		"--limit 1 --by n1 virtual": "virtual put x;",
		"--limit 2 virtual " + key:  "virtual put emil;virtual put dora;",
		"--by nobody":               "",
		"--since 1ms":               "",
	} {
		var list []fsm.TableRecord
		n.document(&list, strings.Fields("history "+args)...)
		got := ""
		for _, r := range list {
			got += fmt.Sprintf("%s %s %s;", r.Table, r.Op, r.New)
		}
		if got != want {
			t.Errorf("history %s: %s, want %s", args, got, want)
		}
	}
	n.fails(command.ExitUsage, []string{"--since"}, "history", "--since", "yesterday")

	n.fails(command.ExitNotFound, []string{"last by n1 (command)"}, "undo", "virtual", key, "--index", first)
	n.fails(command.ExitNotFound, []string{"no such change"}, "undo", "virtual", "other", "--index", first)
	n.fails(command.ExitData, []string{"table list"}, "undo", "missing", key)
	n.ok("undo", "virtual", key)
	n.finds("virtual", key, "dora")
	n.ok("undo", "virtual", key, "--index", first)
	n.finds("virtual", key, "alice, bob")
	n.finds("virtual", "other", "x")
	n.ok("undo", "virtual", "other")
	n.finds("virtual", "other", "")
	n.ok("undo", "virtual", "other")
	n.finds("virtual", "other", "x")
}

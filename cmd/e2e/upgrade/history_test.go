package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"postraft/cluster/trust"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/fsm"
)

// TestHistory_Undo ensures that the history in data of version 1.0 outlives the log, that it can be listed, and that undo takes
// back one change and no later one.
func TestHistory_Undo(t *testing.T) {
	t.Parallel()
	dir := kit.ShortDir(t)
	if err := os.CopyFS(filepath.Join(dir, "data"), os.DirFS("testdata/1.0.0/data")); err != nil {
		t.Fatal(err)
	}
	clitest.WriteFile(t, filepath.Join(dir, "secret"), []byte(trust.NewSecret()))
	n := clitest.StartAgentIn(t, dir)
	const key = "Info@example.com"
	first := fmt.Sprint(n.Object("put", "virtual", key, "dora")["index"])
	n.OK("put", "virtual", key, "emil")
	n.OK("put", "virtual", "other", "x")
	n.OK("table", "drop", "clients")
	known := func() string {
		return n.OK("history", "virtual", key) + n.OK("history", "clients") + n.OK("history", "--json")
	}
	before := known()
	n.Child.End(syscall.SIGTERM)
	n.OK("recover", "--data-dir", filepath.Join(dir, "data"), "--name", "n1", "--yes") // makes a snapshot and cuts the log
	n = clitest.StartAgentIn(t, dir)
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
		n.Document(&list, strings.Fields("history "+args)...)
		got := ""
		for _, r := range list {
			got += fmt.Sprintf("%s %s %s;", r.Table, r.Op, r.New)
		}
		if got != want {
			t.Errorf("history %s: %s, want %s", args, got, want)
		}
	}
	n.Fails(cli.ExitUsage, []string{"--since"}, "history", "--since", "yesterday")

	n.Fails(cli.ExitNotFound, []string{"last by ", "n1 (command)"}, "undo", "virtual", key, "--index", first)
	n.Fails(cli.ExitNotFound, []string{"no such change"}, "undo", "virtual", "other", "--index", first)
	n.Fails(cli.ExitData, []string{"table list"}, "undo", "missing", key)
	n.OK("undo", "virtual", key)
	n.Finds("virtual", key, "dora")
	n.OK("undo", "virtual", key, "--index", first)
	n.Finds("virtual", key, "alice, bob")
	n.Finds("virtual", "other", "x")
	n.OK("undo", "virtual", "other")
	n.Finds("virtual", "other", "")
	n.OK("undo", "virtual", "other")
	n.Finds("virtual", "other", "x")
}

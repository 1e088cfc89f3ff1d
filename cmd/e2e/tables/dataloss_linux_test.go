package tables

import (
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
)

// TestSnapshotSave_AsksBeforeReplacingText ensures that a person is asked only about a file that has other content than a snapshot.
func TestSnapshotSave_AsksBeforeReplacingText(t *testing.T) {
	t.Parallel()
	const text, question = "info@example.com ann@example.net\n", "Replace it"
	n := clitest.StartAgent(t)
	n.RunIn(text, "table", "import", "virtual", "-")
	file := n.Path("virtual")

	clitest.WriteFile(t, file, []byte(text))
	if r := n.RunOnTerminal("no", "snapshot", "save", file); r.Code == cli.ExitOK || string(clitest.ReadFile(t, file)) != text {
		t.Fatalf("a person who says no: %+v", r)
	}
	clitest.Has(t, n.RunOnTerminal("yes", "snapshot", "save", file).Out, question)
	n.OK("snapshot", "inspect", file)

	wantNoQuestion := func(what string, r clitest.Result) {
		t.Helper()
		if r.Code != cli.ExitOK || strings.Contains(r.Out+r.Err, question) {
			t.Errorf("%s: %+v", what, r)
		}
	}
	wantNoQuestion("a snapshot", n.RunOnTerminal("no", "snapshot", "save", file))
	wantNoQuestion("a new file", n.RunOnTerminal("no", "snapshot", "save", n.Path("new")))
	clitest.WriteFile(t, file, nil)
	wantNoQuestion("an empty file", n.RunOnTerminal("no", "snapshot", "save", file))
	clitest.WriteFile(t, file, []byte(text))
	wantNoQuestion("--force", n.RunOnTerminal("no", "snapshot", "save", "--force", file))
	clitest.WriteFile(t, file, []byte(text))
	wantNoQuestion("a script", n.Run("snapshot", "save", file))
}

// TestExport_WarnsOfHiddenEntries ensures that each form of export names the permanent entries that postmap(1) would not read.
func TestExport_WarnsOfHiddenEntries(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	n.RunIn("plain value\n", "table", "import", "t", "-")
	n.Run("put", "t", "blank", "password ")
	n.Run("put", "t", "lines", "a,\nb")
	n.Run("put", "t", "temporary", "value ", "--expires", "1h")
	backup := n.Path("backup")
	n.OK("snapshot", "save", backup)

	for _, args := range [][]string{
		{"table", "export", "t"},
		{"table", "export", "--all", t.TempDir()},
		{"snapshot", "export", backup, "t"},
		{"snapshot", "export", backup, "--all", t.TempDir()},
	} {
		r := n.Run(args...)
		clitest.Has(t, r.Err, `"blank"`, `"lines"`)
		if r.Code != cli.ExitOK || strings.Count(r.Err, "warning") != 2 || strings.Contains(r.Err, "password") {
			t.Errorf("%q: %+v", args, r)
		}
	}
	if r := n.Run("table", "export", "t", "--format", "csv"); r.Err != "" {
		t.Errorf("CSV can express all entries: %+v", r)
	}
}

package tables

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
)

// TestWatchedTable_UndoHints ensures that the undo which each allowed change of a watched table prints is not refused.
func TestWatchedTable_UndoHints(t *testing.T) {
	t.Parallel()
	watched := filepath.Join(t.TempDir(), "watched")
	clitest.WriteFile(t, watched, []byte("a@example.com ann@example.net\n"))
	dir := t.TempDir()
	other := filepath.Join(dir, "t")
	clitest.WriteFile(t, other, []byte("a@example.com bob@example.net\n"))
	n := clitest.StartAgent(t, "--watch-file", "t="+watched)
	n.Finds("t", "a@example.com", "ann@example.net")

	n.Fails(cli.ExitUsage, []string{watched, "export the table into the directory again"}, "apply", dir)
	for _, command := range []string{
		"put t a@example.com bob@example.net --force",
		"put t a@example.com bob@example.net --expires 1h",
		"replace ann@example.net bob@example.net --table t --force",
		"apply " + dir + " --force",
		"table import t --force " + other,
	} {
		changed := n.RunOnTerminal("yes", strings.Fields(command)...)
		n.Finds("t", "a@example.com", "bob@example.net")
		undone := n.Run(strings.Fields(clitest.UndoArguments(changed.Out))...)
		if changed.Code != cli.ExitOK || undone.Code != cli.ExitOK {
			t.Fatalf("%s: %+v; its undo: %+v", command, changed, undone)
		}
		n.Finds("t", "a@example.com", "ann@example.net")
	}
}

// TestApply_WatchedTable ensures that an exported directory can still be deployed after a program has changed its watched file.
func TestApply_WatchedTable(t *testing.T) {
	t.Parallel()
	watched := filepath.Join(t.TempDir(), "lists")
	clitest.WriteFile(t, watched, []byte("talk@example.com OK\n"))
	n := clitest.StartAgent(t, "--watch-file", "lists="+watched)
	n.Finds("lists", "talk@example.com", "OK")
	n.Must("a 1\n", "table", "import", "virtual", "-")

	dir := t.TempDir()
	clitest.Has(t, n.OK("table", "export", "--all", dir), "a watched file owns them: lists", "wrote virtual\n")
	clitest.WriteFile(t, filepath.Join(dir, "lists"), []byte(n.OK("table", "export", "lists")))
	clitest.WriteFile(t, watched, []byte("talk@example.com OK\nnews@example.com OK\n"))
	n.Finds("lists", "news@example.com", "OK")

	clitest.WriteFile(t, filepath.Join(dir, "virtual"), []byte("a 2\n"))
	clitest.Has(t, n.OK("apply", dir), "lists: unchanged; skipped")
	n.Finds("virtual", "a", "2")
	n.Finds("lists", "news@example.com", "OK")

	clitest.WriteFile(t, filepath.Join(dir, "lists"), []byte("edited@example.com OK\n"))
	n.Fails(cli.ExitUsage, []string{watched}, "apply", dir)
}

// TestImport_AsksAfterMerge ensures that a merge, which the history shows as an import, does not hide the changes of others.
func TestImport_AsksAfterMerge(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	file := filepath.Join(t.TempDir(), "t")
	clitest.WriteFile(t, file, []byte("a 1\n"))
	n.OK("table", "import", "t", file)
	n.OK("put", "t", "jobs", "1")
	n.Must("press 1\n", "table", "import", "t", "-", "--merge")

	declined := n.RunOnTerminal("no", "table", "import", "t", file)
	clitest.Has(t, declined.Out, "jobs was added by n1", "press was added by n1")
	n.Finds("t", "jobs", "1")
}

// TestImport_AsksAfterApply ensures that an apply does not hide the changes of others that it has kept.
func TestImport_AsksAfterApply(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	dir := t.TempDir()
	file := filepath.Join(dir, "t")
	clitest.WriteFile(t, file, []byte("a 1\n"))
	n.Must("", "apply", dir)
	n.OK("put", "t", "jobs", "1")
	clitest.WriteFile(t, file, []byte("a 1\npress 1\n"))
	n.Must("", "apply", dir)

	declined := n.RunOnTerminal("no", "table", "import", "t", file)
	clitest.Has(t, declined.Out, "jobs was added by n1")
	n.Finds("t", "jobs", "1")
}

// TestImport_ChangesOfOthers ensures that an import asks a person before it deletes a colleague's entry, and otherwise names the entry.
func TestImport_ChangesOfOthers(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	file := filepath.Join(t.TempDir(), "t")
	clitest.WriteFile(t, file, []byte("a 1\n"))
	importing := []string{"table", "import", "t", file}
	n.OK(importing...)
	n.OK("put", "t", "jobs", "secret")

	declined := n.RunOnTerminal("no", importing...)
	if declined.Code != cli.ExitUsage {
		t.Errorf("declined: %+v", declined)
	}
	clitest.Has(t, declined.Out, "jobs was added by n1", "--force")
	n.Finds("t", "jobs", "secret")

	// An entry that is added while the question waits causes another question.
	child, terminal := startAtQuestion(t, "Type yes:", append(importing, "--run-dir", n.RunDir)...)
	n.OK("put", "t", "press", "2")
	kit.Must(t, terminal.Type("yes\nno\n"))
	if code := child.Exit(); code != cli.ExitUsage {
		t.Errorf("exit %d after a later change:\n%s", code, terminal.Shown())
	}
	n.Finds("t", "press", "2")

	if confirmed := n.RunOnTerminal("yes", importing...); confirmed.Code != cli.ExitOK || strings.Contains(confirmed.Out, "arning") {
		t.Errorf("confirmed: %+v", confirmed)
	}
	n.Finds("t", "jobs", "")

	n.OK("put", "t", "jobs", "secret")
	nightly := n.Run(importing...)
	if nightly.Code != cli.ExitOK || !strings.Contains(nightly.Err, "deletes jobs") || strings.Contains(nightly.Err, "secret") {
		t.Errorf("unattended: %+v", nightly)
	}
	n.Finds("t", "jobs", "")
}

// TestApply_NamesChangesAsHistory ensures that apply gives the change of another the number and the time that the history shows, both on
// a terminal and in a pipe.
func TestApply_NamesChangesAsHistory(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	dir := newTableDir(t, "t", "a 1\n")
	applyDir(t, n.CLI, dir)
	n.OK("put", "t", "jobs", "1")

	// In both forms of the history, a row begins with the number and the time, and at least two spaces separate the columns.
	row := regexp.MustCompile(`(?m)^(\d+)  +(.+?)  `)
	wantAlike := func(history, applied string) {
		t.Helper()
		columns := row.FindStringSubmatch(history)
		if columns == nil {
			t.Fatalf("the history is: %s", history)
		}
		clitest.Has(t, strings.Join(strings.Fields(applied), " "), "in change "+columns[1]+" ("+columns[2]+",")
	}
	wantAlike(n.OK("history", "t", "jobs"), succeed(t, n.CLI, "apply", dir.path))

	// A terminal has "today" only until midnight, so the history is read before and after.
	before := n.RunOnTerminal("", "history", "t", "jobs").Out
	applied := n.RunOnTerminal("", "apply", dir.path).Out
	if after := n.RunOnTerminal("", "history", "t", "jobs").Out; after != before {
		applied = n.RunOnTerminal("", "apply", dir.path).Out
		before = after
	}
	wantAlike(before, applied)
}

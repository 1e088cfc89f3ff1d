package tables

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/cli/describe"
	"postraft/ops/api"
)

// TestSnapshotRestore_TokensAndSettings ensures that every form of a restore names a changed token or setting once, that a person is asked
// first, and that a script gets the result on standard output and the warning on standard error.
func TestSnapshotRestore_TokensAndSettings(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	backup := d.Path("backup")
	d.OK("token", "create", "departed", "--admin")
	d.OK("snapshot", "save", backup)
	restore := []string{"snapshot", "restore", backup, "--table", "postraft.tokens", "--table", "virtual"}

	for change, warning := range map[string]string{
		"token revoke departed":                 "revives token departed",
		"token set departed --admin=false":      "changes the rights of token departed",
		"table set virtual --on-problem refuse": "table virtual: on-problem from refuse to warn",
	} {
		d.OK(strings.Fields(change)...)
		declined := d.RunOnTerminal("no", restore...)
		beforeQuestion, _, wasAsked := strings.Cut(declined.Out, "Type yes")
		if !wasAsked || declined.Code != cli.ExitUsage || !strings.Contains(beforeQuestion, warning) {
			t.Errorf("after %s, a person who says no gets %+v", change, declined)
		}
		clitest.Has(t, d.Run(append(restore, "--dry-run")...).Err, warning)
		clitest.Has(t, d.Run(append(restore, "--json")...).Err, warning)

		d.OK(strings.Fields(change)...)
		script := d.Run(restore...)
		if script.Code != cli.ExitOK || script.Out != "postraft.tokens: restored\nvirtual: restored\n" || !strings.Contains(script.Err, warning) {
			t.Errorf("after %s, a script gets %+v", change, script)
		}

		d.OK(strings.Fields(change)...)
		if accepted := d.RunOnTerminal("yes", restore...); accepted.Code != cli.ExitOK || strings.Count(accepted.Out, warning) != 1 {
			t.Errorf("after %s, a person who says yes gets %+v", change, accepted)
		}
	}
}

// TestSnapshotRestore_KeepsTokens ensures that a restore of all tables leaves the tokens alone, and says how to restore them.
func TestSnapshotRestore_KeepsTokens(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	restore := []string{"snapshot", "restore", d.Path("backup")}
	d.OK("token", "create", "departed")
	saved := d.OK("token", "list")
	d.OK("snapshot", "save", d.Path("backup"))
	d.OK("token", "revoke", "departed")
	d.OK("token", "create", "recent")
	present := d.OK("token", "list")

	const notice = "keeps the present tokens"
	clitest.Has(t, d.Run(append(restore, "--dry-run")...).Err, notice)
	restored := d.Run(restore...)
	if restored.Out != "virtual: restored\n" || strings.Count(restored.Err, notice) != 1 || d.OK("token", "list") != present {
		t.Errorf("the restore says %+v, and leaves\n%s", restored, d.OK("token", "list"))
	}

	clitest.Has(t, restored.Err, "--table postraft.tokens")
	d.Run(append(restore, "--table", "postraft.tokens")...)
	if got := d.OK("token", "list"); got != saved {
		t.Errorf("got\n%swant\n%s", got, saved)
	}
}

// TestSnapshotRestore_UndoBesideSource ensures that the sync which follows a restore does not prevent its undo, and that the undo says what
// it has skipped.
func TestSnapshotRestore_UndoBesideSource(t *testing.T) {
	t.Parallel()
	source := t.TempDir() + "/source"
	clitest.WriteFile(t, source, []byte("k old\n"))
	d := newDesk(t, "--source", "synced={command:/bin/cat "+source+"}")
	d.Finds("synced", "k", "old")
	d.OK("snapshot", "save", d.Path("backup"))
	clitest.WriteFile(t, source, []byte("k new\n"))
	d.OK("source", "sync", "synced")
	d.OK("put", "virtual", "jobs@example.com", "bob@example.com")
	d.OK("token", "create", "desk")
	before := d.Everything()

	restored := d.Run("snapshot", "restore", d.Path("backup"))
	clitest.Has(t, restored.Err, "leaves out what a source or a watched file imports into synced")
	d.Finds("synced", "k", "new")
	var warnings string
	for line := range strings.Lines(restored.Err) {
		if command, isCommand := strings.CutPrefix(line, "  postraft "); isCommand {
			warnings += d.Run(strings.Fields(command)...).Err
		}
	}
	clitest.Has(t, warnings, "postraft table restore synced --at-version")
	if after := d.Everything(); after != before {
		t.Errorf("the undo says %q, and leaves\n%swant\n%s", warnings, after, before)
	}
}

// TestSnapshotRestore_UndoNamesWhatItKeeps ensures that the refusal of a plain undo leads to --keep-modified, which names each kept entry,
// and each kept table with commands that work.
func TestSnapshotRestore_UndoNamesWhatItKeeps(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	d.Must("/old/ REJECT\n", "table", "import", "retired", "-", "--type", "regexp")
	d.OK("snapshot", "save", d.Path("backup"))
	d.OK("table", "drop", "retired")
	d.Must("/new/ REJECT\n", "table", "import", "rules", "-", "--type", "regexp")
	d.Must("a 1\n", "table", "import", "retyped", "-")
	d.OK("put", "virtual", "jobs@example.com", "bob@example.com")
	d.OK("put", "virtual", "sales@example.com", "bob@example.com")
	before := d.Everything()

	undo := clitest.UndoArguments(d.RunOnTerminal("yes", "snapshot", "restore", d.Path("backup")).Out)
	plainUndo := strings.Replace(undo, "--keep-modified", "", 1)
	d.OK("put", "virtual", "sales@example.com", "bob@example.com")
	d.sees(plainUndo, cli.ExitNotFound, `... the entry "sales@example.com" in virtual was changed again ... add --keep-modified; ...`)
	d.Fails(cli.ExitNotFound, []string{"--keep-modified"}, strings.Fields(plainUndo)...)

	d.Must("/later/ REJECT\n", "table", "import", "retired", "-", "--force")
	d.Must("/later/ REJECT\n", "table", "import", "rules", "-", "--type", "regexp")
	d.OK("table", "create", "retyped", "--type", "cidr")
	undone := d.Run(strings.Fields(undo)...)
	if undone.Code != cli.ExitOK {
		t.Fatalf("%s: %+v", undo, undone)
	}
	clitest.Has(t, undone.Err, "1 entry of virtual: sales@example.com", "table retired,", "table retyped,", "table rules,")
	d.Finds("virtual", "jobs@example.com", "bob@example.com")

	for line := range strings.Lines(undone.Err) {
		_, commands, _ := strings.Cut(line, "run: ")
		for command := range strings.SplitSeq(commands, "&&") {
			if words := strings.Fields(command); len(words) > 0 {
				d.OK(words[1:]...)
			}
		}
	}
	if after := d.Everything(); after != before {
		t.Errorf("the commands in %q leave\n%swant\n%s", undone.Err, after, before)
	}
}

// TestSnapshotRestore_UndoNamesWhatItReverts ensures that an entry which is reverted despite a later change is named apart from a kept one.
func TestSnapshotRestore_UndoNamesWhatItReverts(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	d.OK("snapshot", "save", d.Path("backup"))
	d.OK("put", "virtual", "jobs@example.com", "bob@example.com")
	d.OK("put", "virtual", "press@example.com", "bob@example.com")
	undo := strings.Fields(clitest.UndoArguments(d.RunOnTerminal("yes", "snapshot", "restore", d.Path("backup")).Out))
	d.OK("put", "virtual", "jobs@example.com", "cover@example.net", "--expires", "7d")
	d.OK("put", "virtual", "press@example.com", "eve@example.net")

	clitest.Has(t, d.Run(append(undo, "--dry-run", "--json")...).Out, `"reverted_modified": 1`, `"kept": 1`)
	clitest.Has(t, d.Run(undo...).Err,
		"kept as modified since: 1 entry of virtual: press@example.com",
		"press@example.com in virtual does not get back its value from before change "+undo[2]+": bob@example.com",
		"reverted although modified since, so check the result: 1 entry of virtual: jobs@example.com")
}

// TestSnapshotRestore_UndoBesideRename ensures that the printed undo names a renamed table with a command that reverts it, and does not
// call an entry kept whose temporary value it has brought back.
func TestSnapshotRestore_UndoBesideRename(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	d.Must("a 1\n", "table", "import", "old", "-")
	d.OK("snapshot", "save", d.Path("backup"))
	d.OK("table", "rename", "old", "new", "--yes")
	d.OK("put", "new", "a", "2")
	d.OK("put", "virtual", "jobs@example.com", "bob@example.com")
	d.OK("put", "virtual", "jobs@example.com", "alice@example.com", "--expires", "7d")

	undo := clitest.UndoArguments(d.RunOnTerminal("yes", "snapshot", "restore", d.Path("backup")).Out)
	d.OK("table", "rename", "old", "new", "--yes")
	d.Must("jobs@example.com carol@example.com\n", "table", "import", "virtual", "-", "--merge")
	undone := d.Run(strings.Fields(undo)...)
	if undone.Code != cli.ExitOK {
		t.Fatalf("%s: %+v", undo, undone)
	}
	clitest.Has(t, undone.Err, "reverted the other (permanent or temporary): 1 entry of virtual: jobs@example.com", "table new, which has been renamed")
	d.Finds("virtual", "jobs@example.com", "alice@example.com")
	d.Finds("new", "a", "1")

	_, advice, _ := strings.Cut(undone.Err, "run: ")
	command, _, _ := strings.Cut(advice, "\n")
	d.OK(strings.Fields(command)[1:]...)
	d.Finds("new", "a", "2")
}

// TestSnapshotRestore_History ensures that a terminal shows what a restore has changed, and that a pipe still gets a line for each table.
func TestSnapshotRestore_History(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	d.OK("table", "create", "unchanged")
	d.OK("table", "create", "large")
	d.OK("snapshot", "save", d.Path("backup"))
	d.OK("delete", "virtual", "info@example.com")
	d.Must(manyEntries(30), "table", "import", "large", "-")
	d.Restore(d.Path("backup"))

	screen := d.sees("history --limit 1", cli.ExitOK, `CHANGE WHEN WHO TABLE WHAT
		... large entries: 30 removed (restore)
		... virtual added info@example.com: ann@example.com (restore) There are older changes. ...`)
	if strings.Contains(screen, "unchanged") {
		t.Errorf("the history lists a table that has not changed:\n%s", screen)
	}
	if piped := d.OK("history"); strings.Count(piped, " restore ") != 3 {
		t.Errorf("want a line for each of three tables:\n%s", piped)
	}
}

// TestRestore_PreviewOfTemporaryValue ensures that a preview calls a key deleted only if it has no permanent value that applies again.
func TestRestore_PreviewOfTemporaryValue(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	d.Must("192.0.2.1 OK\n", "table", "import", "clients", "-", "--type", "cidr")
	version := fmt.Sprint(d.Object("table", "info", "clients")["version"])
	d.OK("snapshot", "save", d.Path("backup"))
	d.OK("put", "virtual", "info@example.com", "bob@example.com", "--expires", "1h")
	d.OK("put", "virtual", "event@example.com", "bob@example.com", "--expires", "1h")
	d.OK("put", "clients", "192.0.2.1", "REJECT", "--expires", "1h")

	aliases := map[string]string{"info@example.com": "ann@example.com", "event@example.com": "(deleted)"}
	for command, want := range map[string]map[string]string{
		"snapshot restore --table virtual " + d.Path("backup"): aliases,
		"table restore virtual --at-version " + version:        aliases,
		"table restore clients --at-version " + version:        {"192.0.2.1": "OK"},
		"delete --temporary virtual info@example.com":          {"info@example.com": "ann@example.com"},
	} {
		var result struct{ Preview api.Preview }
		d.Document(&result, append(strings.Fields(command), "--dry-run")...)
		got := map[string]string{}
		for _, entry := range result.Preview.Entries {
			got[entry.Key] = describe.ValueOr(entry.New, "(deleted)")
		}
		if !maps.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", command, got, want)
		}
	}
}

// TestUndo_Token ensures that the undo of a token's change says what becomes of the token, and shows no hash on a terminal.
func TestUndo_Token(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	d.OK("token", "create", "anna", "--admin")
	d.OK("token", "revoke", "anna")
	const revived = "the undo revives token anna with its old secret, even if it was revoked (may read,admin;"
	clitest.Has(t, d.Run("undo", "postraft.tokens", "anna", "--dry-run").Err, revived)
	d.sees("undo postraft.tokens anna --dry-run", cli.ExitOK, "...This would change the token anna. Nothing was changed, ...")
	clitest.Has(t, d.Run("undo", "postraft.tokens", "anna", "--json").Err, revived)

	d.OK("token", "set", "anna", "--admin=false")
	screen := d.sees("undo postraft.tokens anna", cli.ExitOK, "... the undo changes the rights of token anna ... To undo: ...")
	if strings.Contains(screen, "hash") {
		t.Errorf("the screen has the stored token:\n%s", screen)
	}
}

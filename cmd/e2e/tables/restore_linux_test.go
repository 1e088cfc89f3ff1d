package tables

import (
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
)

// TestSnapshotRestore_TokensAndSettings ensures that every form of a restore names a changed token or setting once, that a person is asked
// first, and that a script gets the result on standard output and the warning on standard error.
func TestSnapshotRestore_TokensAndSettings(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	backup := d.Path("backup")
	d.OK("token", "create", "departed", "--admin")
	d.OK("snapshot", "save", backup)
	restore := []string{"snapshot", "restore", backup}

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
	clitest.Has(t, warnings, "does not revert the tokens", "synced")
	if after := d.Everything(); after != before {
		t.Errorf("the undo says %q, and leaves\n%swant\n%s", warnings, after, before)
	}
}

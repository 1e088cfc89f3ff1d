package tables

import (
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
)

// TestProblems_OncePerCause ensures that a terminal gets each cause once, between the result and the undo, and a pipe one line per entry.
func TestProblems_OncePerCause(t *testing.T) {
	t.Parallel()
	d := newRelayDesk(t)
	d.OK("put", "virtual", "sales@example.com", "ann@example.com")
	clitest.WriteFile(t, filepath.Join(d.dir, "recipients"), []byte("bob@example.com OK\n"))
	const cause = `ann@example.com does not exist. [unknown-recipient]
		Affected entries in virtual: info@example.com, sales@example.com
		Add the address, or take it out of the aliases that name it.`

	for _, change := range []string{"delete recipients ann@example.com", "table import recipients DIR/recipients --force"} {
		screen := d.sees(change, cli.ExitOK, "... recipients.... Warning: "+cause+" To undo: postraft undo --index ...")
		if strings.Count(screen, "does not exist") != 1 {
			t.Errorf("%s shows:\n%s", change, screen)
		}
		d.sees("check virtual", cli.ExitNotFound, "Problem: "+cause)
		if piped := d.Run("check", "virtual"); strings.Count(piped.Out, "[unknown-recipient]\n") != 2 {
			t.Errorf("a pipe gets %+v", piped)
		}
		d.sees(clitest.UndoArguments(screen), cli.ExitOK, "...Undid ...")
	}
}

// TestProblems_DroppedTable ensures that nothing advises an import for a dropped table, because an older file lacks the newer mailboxes.
func TestProblems_DroppedTable(t *testing.T) {
	t.Parallel()
	d := newRelayDesk(t)
	d.Must("", "table", "drop", "recipients", "--yes")
	for _, command := range [][]string{{"check"}, {"route", "bob@example.com"}} {
		if out := d.RunOnTerminal("", command...).Out; strings.Contains(out, "import") || !strings.Contains(out, "postraft status") {
			t.Errorf("%s says:\n%s", command, out)
		}
	}
	clitest.Has(t, d.Run("status").Out, "postraft table restore recipients --at-version")
}

package tables

// These tests paste the undo that a restore prints, after other people have changed the restored tables again.

import (
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
)

// TestTableRestore_PrintedUndo ensures that a later change blocks neither the printed undo of "table restore" nor the undo of that undo.
func TestTableRestore_PrintedUndo(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	version := fmt.Sprint(d.Object("table", "info", "virtual")["version"])
	for _, key := range []string{"jobs@example.com", "press@example.com", "sales@example.com"} {
		d.OK("put", "virtual", key, "bob@example.com")
	}

	restored := d.sees("table restore virtual --at-version "+version, cli.ExitOK, "Restored virtual ... 3 removed. To undo: ...")
	d.OK("put", "virtual", "sales@example.com", "bob@example.com")
	undone := d.sees(clitest.UndoArguments(restored), cli.ExitOK, "... in 2 entries ... 1 entry of virtual: sales@example.com To undo: ...")
	d.Finds("virtual", "jobs@example.com", "bob@example.com")

	d.OK("put", "virtual", "jobs@example.com", "eve@example.com")
	d.sees(clitest.UndoArguments(undone), cli.ExitOK, "... deleted press@example.com ... 1 entry of virtual: jobs@example.com ...")
	d.Finds("virtual", "jobs@example.com", "eve@example.com")
}

// TestTableRestore_PrintedUndoWithProblems ensures that a table which refuses problems can return to a state that had some.
func TestTableRestore_PrintedUndoWithProblems(t *testing.T) {
	t.Parallel()
	d := newRelayDesk(t)
	version := fmt.Sprint(d.Object("table", "info", "virtual")["version"])
	d.Run("put", "virtual", "jobs@example.com", "gone@example.com")
	d.OK("table", "set", "virtual", "--on-problem", "refuse")

	restored := d.sees("table restore virtual --at-version "+version, cli.ExitOK, "Restored virtual ... To undo: ...")
	d.sees(clitest.UndoArguments(restored), cli.ExitOK, "... Undid change ...")
	d.Finds("virtual", "jobs@example.com", "gone@example.com")
}

// TestSnapshotRestore_UndoNamesSettings ensures that the undo says how a dropped table that was created again gets its settings back.
func TestSnapshotRestore_UndoNamesSettings(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	d.OK("snapshot", "save", d.Path("backup"))
	d.OK("table", "create", "jail", "--expire-after", "1d", "--on-problem", "refuse")
	d.OK("put", "jail", "a", "1")
	d.OK("put", "virtual", "jobs@example.com", "bob@example.com")
	before := d.Object("table", "info", "jail")["settings"]

	restored := d.RunOnTerminal("yes", "snapshot", "restore", d.Path("backup")).Out
	d.OK("table", "create", "jail")
	undone := d.sees(clitest.UndoArguments(restored), cli.ExitOK, "... does not revert the settings of jail; ...")
	match := regexp.MustCompile(`postraft (table set jail .*)`).FindStringSubmatch(undone)
	if match == nil {
		t.Fatalf("the undo names no command:\n%s", undone)
	}
	d.OK(strings.Fields(match[1])...)
	if after := d.Object("table", "info", "jail")["settings"]; before == nil || !reflect.DeepEqual(after, before) {
		t.Errorf("after %q, the settings are %v, want %v", match[1], after, before)
	}
}

// TestRestore_EndOfTemporaryValue ensures that a terminal calls the end of a holiday forward a change, and a permanent one.
func TestRestore_EndOfTemporaryValue(t *testing.T) {
	t.Parallel()
	d := newRelayDesk(t)
	version := fmt.Sprint(d.Object("table", "info", "virtual")["version"])
	d.OK("snapshot", "save", d.Path("backup"))
	d.OK("put", "virtual", "info@example.com", "bob@example.com", "--expires", "1h")

	const effects = `ann@example.com would get the mail for info@example.com.
		bob@example.com would no longer get the mail for info@example.com. Mail for ...`
	d.sees("delete virtual info@example.com --temporary --dry-run", cli.ExitOK, effects)
	for _, restore := range []string{"table restore virtual --at-version " + version, "snapshot restore --table virtual " + d.Path("backup")} {
		d.sees(restore+" --dry-run", cli.ExitOK, "This would change the table virtual: 1 changed. "+effects)
		clitest.Has(t, d.Run(strings.Fields(restore+" --dry-run")...).Out, "0 added, 0 changed, 1 removed")
	}
	clitest.Has(t, d.RunOnTerminal("yes", "snapshot", "restore", d.Path("backup")).Out, "virtual: 0 added, 1 changed, 0 removed")
}

// TestSnapshotRestore_Refused ensures that a refused restore reports its problem once, and does not blame the table that only has the policy.
func TestSnapshotRestore_Refused(t *testing.T) {
	t.Parallel()
	d := newRelayDesk(t)
	clitest.Has(t, d.Run("table", "drop", "recipients", "--yes").Out, "dropped")
	d.OK("snapshot", "save", d.Path("backup"))
	d.Must("ann@example.com OK\n", "table", "import", "recipients", "-")
	d.OK("table", "create", "strict", "--on-problem", "refuse")

	screen := d.sees("snapshot restore --yes "+d.Path("backup"), cli.ExitData, "... and table strict refuses changes with problems. ...")
	if strings.Count(screen, "[missing-table]") != 1 {
		t.Errorf("want the problem once:\n%s", screen)
	}
}

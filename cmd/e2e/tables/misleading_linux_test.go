package tables

// These tests cover commands that succeed, but whose result is not what it seems to be.

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
)

// TestMisleading_UndoOfSettings ensures that "table set" prints an undo only if that restores both the entries and the settings.
func TestMisleading_UndoOfSettings(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	for _, test := range []struct {
		created string
		set     string
		hasUndo bool
	}{
		{set: "--max-removal 20%"},
		{set: "--max-removal 50% --max-staleness 1h"},
		{set: "--max-entries 2 --on-problem refuse"},
		{created: "--max-entries 9", set: "--max-entries 2"},
		{set: "--max-entries 2 --on-problem warn", hasUndo: true},
		{set: "--expire-after 1h", hasUndo: true},
		{created: "--max-removal 10%", set: "--max-removal 20% --max-entries 9", hasUndo: true},
		{created: "--max-removal 10% --expire-after 1h", set: "--expire-after off", hasUndo: true},
	} {
		d.OK(strings.Fields("table create t " + test.created)...)
		d.Must(manyEntries(3), "table", "import", "t", "-")
		before := d.OK("table", "export", "t")
		settings := d.Object("table", "info", "t")["settings"]

		screen := d.sees("table set t "+test.set, cli.ExitOK, "table t ... Changed the settings of t...")
		undo := clitest.UndoArguments(screen)
		if (undo != "") != test.hasUndo {
			t.Errorf("%+v shows:\n%s", test, screen)
		}
		if undo != "" {
			d.sees(undo, cli.ExitOK, "...")
			if d.OK("table", "export", "t") != before || !reflect.DeepEqual(d.Object("table", "info", "t")["settings"], settings) {
				t.Errorf("%s does not revert %s", undo, test.set)
			}
		}
		d.OK("table", "drop", "t")
	}
}

// TestMisleading_Warnings ensures that a mistyped table and a key with a colon get one warning each.
func TestMisleading_Warnings(t *testing.T) {
	kit.NeedPostfixCommands(t)
	t.Parallel()
	dir := kit.ShortDir(t)
	clitest.WriteFile(t, filepath.Join(dir, "master.cf"),
		[]byte("cleanup unix n - n - 0 cleanup\nsmtp unix - - n - - smtp\n"))
	clitest.WriteFile(t, filepath.Join(dir, "main.cf"),
		[]byte("virtual_alias_maps = proxy:raft:virtual\n"))
	d := newDesk(t, "--postfix-config", dir)
	d.OK("table", "create", "aliases")
	awaitText(t, d.Node, "virtual_alias_maps", "table", "list")

	for line, want := range map[string]string{
		"table import virtaul - --merge":     `no relay uses the new table virtaul; you may mean "virtual"`,
		"table import vritual - --dry-run":   `no relay uses the new table vritual; you may mean "virtual"`,
		"put aliases abuse: ann@example.com": "never matches",
		"put virtual abuse: ann@example.com": "never matches",
	} {
		r := d.RunIn(manyEntries(1), strings.Fields(line)...)
		if r.Code != cli.ExitOK || strings.Count(r.Err, want) != 1 {
			t.Errorf("%s: %+v", line, r)
		}
	}
}

// TestMisleading_UndoWithoutInstallation ensures that an undo can be pasted into a shell that does not find postraft, as in the demo.
func TestMisleading_UndoWithoutInstallation(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	environ := []string{"PATH=" + d.dir}
	terminal := clitest.OpenTerminal(t)
	put := exec.Command(kit.Program(t, "postraft"), "--run-dir", d.RunDir, "put", "virtual", "info@example.com", "bob@example.com")
	put.Env = environ
	put.Stderr = terminal.Program
	kit.Must(t, put.Run())

	_, undo, _ := strings.Cut(terminal.Close(), "To undo:")
	if !strings.Contains(undo, d.RunDir) {
		t.Fatalf("the undo %q is not for this agent", undo)
	}
	shell := exec.Command("/bin/sh", "-c", undo)
	shell.Env = environ
	if out, err := shell.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", undo, err, out)
	}
	d.Finds("virtual", "info@example.com", "ann@example.com")
}

// TestMisleading_RestoredTokens ensures that "table restore" does not bring back a revoked token silently.
func TestMisleading_RestoredTokens(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	d.OK("token", "create", "anna", "--admin")
	restore := fmt.Sprintf("table restore postraft.tokens --at-version %v", d.Object("table", "info", "postraft.tokens")["version"])
	d.OK("token", "revoke", "anna")

	for _, step := range []struct {
		line  string
		warns bool
	}{
		{line: restore + " --dry-run", warns: true},
		{line: restore, warns: true},
		{line: restore}, // The repetition changes nothing.
	} {
		r := d.RunIn("", strings.Fields(step.line)...)
		if r.Code != cli.ExitOK || strings.Contains(r.Err, "revoked") != step.warns {
			t.Errorf("%+v: %+v", step, r)
		}
	}
}

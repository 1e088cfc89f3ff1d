package tables

// These tests check what a person at a terminal is told about the effect of a change on mail.
//
// A "desk" runs commands against one agent. d.sees(line, exitCode, screen) runs a command on a terminal, and checks the whole screen.
// In the expected screen, "..." stands for any text, and line breaks do not count. In the command line, DIR stands for d.dir.

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
)

// newRelayDesk returns a desk whose Postfix has the mailboxes ann@ and bob@ in the table "recipients", and the alias info@ for ann@
// in the table "virtual".
func newRelayDesk(t *testing.T) desk {
	dir := kit.ShortDir(t)
	clitest.WriteFile(t, filepath.Join(dir, "master.cf"), []byte(`smtp inet n - n - - smtpd
cleanup unix n - n - 0 cleanup
qmgr unix n - n 300 1 qmgr
rewrite unix - - n - - trivial-rewrite
proxymap unix - - n - 1 postraft_proxymap
relay unix - - n - - smtp
`))
	clitest.WriteFile(t, filepath.Join(dir, "main.cf"), []byte(`compatibility_level = 2
myhostname = mx.example.com
mydestination =
alias_maps =
local_recipient_maps =
relay_domains = example.com
relay_recipient_maps = proxy:raft:recipients
virtual_alias_maps = proxy:raft:virtual
`))
	d := newDesk(t, "--postfix-config", dir)
	d.Must("ann@example.com OK\nbob@example.com OK\n", "table", "import", "recipients", "-")
	awaitText(t, d.Node, "relay_recipient_maps", "table", "list")
	return d
}

// dryRunEnd is the last sentence of each preview on a terminal.
const dryRunEnd = " Nothing was changed, because this is a dry run."

// TestPreview_OnTerminal ensures that a terminal gets the result of a dry run first, and that a pipe gets the format for scripts. A dry run
// changes nothing, so the checks share one agent.
func TestPreview_OnTerminal(t *testing.T) {
	t.Parallel()
	d := newRelayDesk(t)
	d.OK("put", "virtual", "sales@example.com", "ann@example.com")
	// Importing this file would pass info@ from ann@ to bob@.
	clitest.WriteFile(t, filepath.Join(d.dir, "virtual"), []byte("info@example.com bob@example.com\nsales@example.com ann@example.com\n"))

	wantFullPreviewOfReplace(d)
	wantResultFirst(d)
	wantScriptFormatInPipe(t, d)
}

// wantFullPreviewOfReplace checks the order of a whole preview: the people, then the routes, then the entries.
func wantFullPreviewOfReplace(d desk) {
	d.sees("replace ann@example.com bob@example.com --dry-run", cli.ExitOK, `
		bob@example.com would get the mail for info@example.com and sales@example.com.
		ann@example.com would no longer get the mail for info@example.com and sales@example.com.
		Mail for info@example.com and sales@example.com:
		  before  Accepted for ann@example.com ...
		  after   Accepted for bob@example.com ...
		Entries of virtual:
		  info@example.com   change  ann@example.com -> bob@example.com
		  sales@example.com  change  ann@example.com -> bob@example.com`+dryRunEnd)
}

// wantResultFirst checks how the preview of each other command states its result.
func wantResultFirst(d desk) {
	for command, wantScreen := range map[string]string{
		// The trailing comma changes the entry, but not who gets the mail.
		"put virtual info@example.com ann@example.com,": "This would change 1 entry. Entries of virtual: info@example.com change ...",
		"put virtual info@example.com ann@example.com":  "No entry would change.",
		"delete virtual info@example.com":               "ann@example.com would no longer get ... Nobody would get ... Rejected: ...",
		"undo virtual sales@example.com":                "ann@example.com would no longer get the mail for sales@example.com. ...",
		"table import virtual DIR/virtual":              "This would change the table virtual: 1 changed. bob@example.com would get ...",
		"table set virtual --on-problem refuse":         "This would change the settings of virtual.",
	} {
		d.sees(command+" --dry-run", cli.ExitOK, wantScreen+dryRunEnd)
	}
	d.sees("put virtual info@example.com bob@example.com --expires 2099-06-15T12:00:00Z --dry-run", cli.ExitOK,
		"bob@example.com would get the mail for info@example.com, until ... Jun 2099. ann@example.com would no longer ..."+dryRunEnd)
	d.sees("table rename virtual other --dry-run", cli.ExitOK,
		"...This would rename the table virtual to other."+dryRunEnd+" Warning: ... defers mail ...")
	d.sees("apply DIR --dry-run", cli.ExitOK,
		"...This would change the table virtual: 1 changed. ... bob@example.com would get ..."+dryRunEnd)
}

// wantScriptFormatInPipe checks that a pipe gets rows with tabs.
func wantScriptFormatInPipe(t *testing.T, d desk) {
	piped := d.OK("put", "virtual", "info@example.com", "ann@example.com,", "--dry-run")
	clitest.Has(t, piped,
		"virtual\tinfo@example.com\tann@example.com -> ann@example.com,\nmail for info@example.com\n  before: Accepted",
		"\ndry run: nothing was changed\n")
}

// TestPreview_DeletionsFirst imports thirty new aliases, and deletes the one that sorts after them. A terminal must get that deletion first,
// whereas a pipe keeps the order of the keys.
func TestPreview_DeletionsFirst(t *testing.T) {
	t.Parallel()
	d := newRelayDesk(t)
	var aliases strings.Builder
	for i := range 30 {
		fmt.Fprintf(&aliases, "a%02d@example.com bob@example.com\n", i)
	}
	file := filepath.Join(d.dir, "virtual")
	clitest.WriteFile(t, file, []byte(aliases.String()))

	d.sees("table import virtual DIR/virtual --force --dry-run", cli.ExitOK, `
		...This is a sample of the affected addresses.
		Entries of virtual:
		  info@example.com  delete  ann@example.com
		  a00@example.com   add     bob@example.com ...
		  a18@example.com   add     bob@example.com
		11 more entries would change.`+dryRunEnd)
	piped := d.Run("table", "import", "virtual", file, "--force", "--dry-run").Err
	clitest.Has(t, piped, "virtual\ta19@example.com\t(none) -> bob@example.com\nand 11 more\n")
}

// TestPreview_MissingTable checks the advice that a person gets after the table of recipients was dropped.
// The last step restores the table.
func TestPreview_MissingTable(t *testing.T) {
	t.Parallel()
	d := newRelayDesk(t)
	clitest.Has(t, d.Run("table", "drop", "recipients", "--yes").Out, "dropped")
	awaitText(t, d.Node, adviceStart, "status")

	wantFlagsHintOnceAboveAdvice(t, d)
	wantNoFlagsHintWithoutFlagOrTerminal(t, d)
	wantWarningWithWorkingRestore(t, d)
}

// adviceStart begins each command that status suggests for a missing table.
const adviceStart = "postraft table "

// flagsHint returns the line that tells a person which flag to add to a suggested command, so that the command reaches the same agent.
func flagsHint(d desk) string {
	return "For this agent, add: --run-dir " + d.RunDir + "\n"
}

// runOnNarrowTerminal runs a command on a terminal with 80 columns, and types nothing.
func runOnNarrowTerminal(d desk, args ...string) clitest.Result {
	const columns, typedAnswer = 80, ""
	return d.RunOnWindow(columns, typedAnswer, args...)
}

func wantFlagsHintOnceAboveAdvice(t *testing.T, d desk) {
	screen := runOnNarrowTerminal(d, "status", "--run-dir", d.RunDir).Out
	above, below, _ := strings.Cut(screen, flagsHint(d))
	if strings.Contains(above, adviceStart) {
		t.Errorf("no hint about the flags precedes the advice:\n%s", screen)
	}
	if strings.Contains(below, flagsHint(d)) {
		t.Errorf("the hint about the flags is repeated:\n%s", screen)
	}
}

func wantNoFlagsHintWithoutFlagOrTerminal(t *testing.T, d desk) {
	for situation, output := range map[string]string{
		"without a flag": runOnNarrowTerminal(d, "status").Out,
		"in a pipe":      d.Run("status", "--check", "--run-dir", d.RunDir).Out,
	} {
		if strings.Contains(output, "For this agent") {
			t.Errorf("%s, status has the hint about the flags:\n%s", situation, output)
		}
	}
}

// wantWarningWithWorkingRestore creates an empty table in place of the dropped one. The command must succeed with a warning, and the
// restore that the warning suggests must recover the recipients.
func wantWarningWithWorkingRestore(t *testing.T, d desk) {
	created := runOnNarrowTerminal(d, "table", "create", "recipients", "--run-dir", d.RunDir)
	clitest.Has(t, created.Out, flagsHint(d)+"\npostraft: warning:", "relay_recipient_maps", "table import recipients FILE")
	match := regexp.MustCompile(`postraft (table restore recipients --at-version \d+)`).FindStringSubmatch(created.Out)
	if created.Code != cli.ExitOK || match == nil {
		t.Fatalf("got %+v, want success and a command that restores the table", created)
	}
	restoreArguments := strings.Fields(match[1])
	d.OK(restoreArguments...)
	d.Finds("recipients", "ann@example.com", "OK")
}

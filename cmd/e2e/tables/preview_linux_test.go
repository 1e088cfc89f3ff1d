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

// newRelayDesk returns a desk whose Postfix has the mailboxes ann@ and bob@ in the table "recipients", and its aliases in "virtual".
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

// TestPreview_OnTerminal ensures that each dry run opens with its result on a terminal, and that a pipe gets the lines for scripts.
func TestPreview_OnTerminal(t *testing.T) {
	t.Parallel()
	d := newRelayDesk(t)
	d.OK("put", "virtual", "sales@example.com", "ann@example.com")
	clitest.WriteFile(t, filepath.Join(d.dir, "virtual"), []byte("info@example.com bob@example.com\nsales@example.com ann@example.com\n"))
	const end = " Nothing was changed, because this is a dry run."

	d.sees("replace ann@example.com bob@example.com --dry-run", cli.ExitOK, `
		bob@example.com would get the mail for info@example.com and sales@example.com.
		ann@example.com would no longer get the mail for info@example.com and sales@example.com.
		Mail for info@example.com and sales@example.com:
		  before  Accepted for ann@example.com ...
		  after   Accepted for bob@example.com ...
		Entries of virtual:
		  info@example.com   change  ann@example.com -> bob@example.com
		  sales@example.com  change  ann@example.com -> bob@example.com`+end)
	for line, want := range map[string]string{
		"put virtual info@example.com ann@example.com,": "This would change 1 entry. Entries of virtual: info@example.com change ...",
		"put virtual info@example.com ann@example.com":  "No entry would change.",
		"delete virtual info@example.com":               "ann@example.com would no longer get ... Nobody would get ... Rejected: ...",
		"undo virtual sales@example.com":                "ann@example.com would no longer get the mail for sales@example.com. ...",
		"table import virtual DIR/virtual":              "This would change the table virtual: 1 changed. bob@example.com would get ...",
		"table set virtual --on-problem refuse":         "This would change the settings of virtual.",
	} {
		d.sees(line+" --dry-run", cli.ExitOK, want+end)
	}
	d.sees("table rename virtual other --dry-run", cli.ExitOK,
		"...This would rename the table virtual to other."+end+" postraft: warning: ... defers mail ...")
	d.sees("apply DIR --dry-run", cli.ExitOK, "...This would change the table virtual: 1 changed. ... bob@example.com would get ..."+end)

	clitest.Has(t, d.OK("put", "virtual", "info@example.com", "ann@example.com,", "--dry-run"),
		"virtual\tinfo@example.com\tann@example.com -> ann@example.com,\nmail for info@example.com\n  before: Accepted",
		"\ndry run: nothing was changed\n")
}

// TestPreview_MissingTable ensures that the remedies for a missing table of recipients work as they are shown, and that an empty table in
// its place causes a warning.
func TestPreview_MissingTable(t *testing.T) {
	t.Parallel()
	d := newRelayDesk(t)
	clitest.Has(t, d.Run("table", "drop", "recipients", "--yes").Out, "dropped")
	flagsLine := "For this agent, add: --run-dir " + d.RunDir + "\n"
	restore := regexp.MustCompile(`postraft (table restore recipients --at-version \d+)`)

	awaitText(t, d.Node, "postraft table ", "status")
	shown := d.RunOnWindow(80, "", "status", "--run-dir", d.RunDir).Out
	if before, after, _ := strings.Cut(shown, flagsLine); strings.Contains(before, "postraft table ") || strings.Contains(after, flagsLine) {
		t.Errorf("the flags do not precede the advice once:\n%s", shown)
	}
	withoutFlag := d.RunOnWindow(80, "", "status").Out
	piped := d.Run("status", "--check", "--run-dir", d.RunDir).Out
	if strings.Contains(withoutFlag+piped, "For this agent") {
		t.Errorf("without a flag:\n%s\nin a pipe:\n%s", withoutFlag, piped)
	}

	created := d.RunOnWindow(80, "", "table", "create", "recipients", "--run-dir", d.RunDir)
	clitest.Has(t, created.Out, flagsLine+"postraft: warning:", "relay_recipient_maps", "table import recipients FILE")
	match := restore.FindStringSubmatch(created.Out)
	if created.Code != cli.ExitOK || match == nil {
		t.Fatalf("%+v", created)
	}
	d.OK(strings.Fields(match[1])...)
	d.Finds("recipients", "ann@example.com", "OK")
}

package tables

// These tests show what the commands that report on tables print for a person, and that a script gets its usual form.

import (
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
)

// TestLists_Columns ensures that find and "list --long" are aligned on a terminal, and separated by tabs in a pipe.
func TestLists_Columns(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	d.OK("put", "virtual", "jo@example.com", "joanna@example.com", "--note", "new here")
	d.Must("10.6.0.0/16\tREJECT\n", "table", "import", "nets", "-", "--type", "cidr")
	tests := []struct {
		line     string
		terminal string
		pipe     string
	}{
		{
			line: "find ann",
			terminal: "TABLE    KEY               VALUE\n" +
				"virtual  info@example.com  ann@example.com\n" +
				"virtual  jo@example.com    joanna@example.com\n",
			pipe: "virtual\tinfo@example.com\tann@example.com\nvirtual\tjo@example.com\tjoanna@example.com\n",
		},
		{
			line: "find --long joanna",
			terminal: "TABLE    KEY             VALUE               EXPIRES  NOTE\n" +
				"virtual  jo@example.com  joanna@example.com  -        new here\n",
			pipe: "virtual\tjo@example.com\tjoanna@example.com\t-\tnew here\n",
		},
		{
			line:     "find 10.6.",
			terminal: "TABLE  KEY          VALUE\nnets   10.6.0.0/16  REJECT\n",
			pipe:     "nets\t00000001\t10.6.0.0/16\tREJECT\n",
		},
		{
			line: "list --long virtual",
			terminal: "KEY               VALUE               EXPIRES  NOTE\n" +
				"info@example.com  ann@example.com     -        -\n" +
				"jo@example.com    joanna@example.com  -        new here\n",
			pipe: "info@example.com\tann@example.com\t-\t-\njo@example.com\tjoanna@example.com\t-\tnew here\n",
		},
		{
			line:     "list virtual --prefix jo",
			terminal: "jo@example.com\tjoanna@example.com\n",
			pipe:     "jo@example.com\tjoanna@example.com\n",
		},
	}
	for _, test := range tests {
		args := strings.Fields(test.line)
		if got := d.RunOnWindow(80, "", args...).Out; got != test.terminal {
			t.Errorf("%s on a terminal:\n%s", test.line, got)
		}
		if got := d.Run(args...).Out; got != test.pipe {
			t.Errorf("%s in a pipe: %q", test.line, got)
		}
	}
}

// TestTotals_Agree ensures that status, check and "snapshot save" count the same tables and entries.
func TestTotals_Agree(t *testing.T) {
	t.Parallel()
	site := newVerdictSite(t)
	site.OK("token", "create", "desk")
	site.OK("table", "create", "empty")
	site.Must("# the office\n192.0.2.0/24 OK\n", "table", "import", "unused", "-", "--type", "cidr")
	site.Must("example.com OK\n", "table", "import", "fallback.domains.3f9c01", "-")

	clitest.Has(t, site.RunOnTerminal("", "status").Out, "5, with 37 entries")
	clitest.Has(t, site.RunOnTerminal("", "check").Out, "No problems in 5 tables with 37 entries", "Postfix does not use unused,")
	saved := site.RunOnTerminal("", "snapshot", "save", filepath.Join(site.dir, "backup"))
	clitest.Has(t, saved.Out, "Saved 5 tables with 37 entries and 1 fallback copy")
}

// TestDrop_ConfiguredTable ensures that a person is asked before a table loses the name under which main.cf has it, even without any lookup.
func TestDrop_ConfiguredTable(t *testing.T) {
	t.Parallel()
	site := newVerdictSite(t)
	const question = "The configuration of n1 names table aliases, in "
	for _, line := range []string{"table drop aliases", "table drop aliases --force", "table rename aliases other"} {
		declined := site.RunOnTerminal("no", strings.Fields(line)...)
		if declined.Code != cli.ExitUsage || !strings.Contains(declined.Out, question) {
			t.Fatalf("%s: %+v", line, declined)
		}
	}
	if confirmed := site.RunOnTerminal("yes", "table", "drop", "aliases"); confirmed.Code != cli.ExitOK {
		t.Fatalf("after the answer yes: %+v", confirmed)
	}

	site.OK("table", "create", "spare")
	for _, line := range []string{"table drop aliases", "table drop spare", "table drop recipients --dry-run", "table drop recipients --yes"} {
		if result := site.RunOnTerminal("no", strings.Fields(line)...); strings.Contains(result.Out, "Type yes") {
			t.Errorf("%s: %+v", line, result)
		}
	}
	if script := site.Run("table", "drop", "synced", "--force"); script.Code != cli.ExitOK {
		t.Errorf("without a terminal: %+v", script)
	}
}

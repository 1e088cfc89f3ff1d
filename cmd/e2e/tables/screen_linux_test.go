package tables

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
)

func wantFit(t *testing.T, screen string, columns int) {
	t.Helper()
	for line := range strings.SplitSeq(screen, "\n") {
		if clitest.IsTooWide(line, columns) {
			t.Fatalf("this does not fit %d columns:\n%s", columns, screen)
		}
	}
}

// TestScreen_Fits ensures that results fit a terminal of any size, and that a pipe still gets one line for each row.
func TestScreen_Fits(t *testing.T) {
	t.Parallel()
	const table = "virtual_alias_maps_of_all_customers"
	n := clitest.StartAgent(t, "--source", "relay_recipients_of_all_customers={command:/bin/ls /no/such/directory/with/a/long/name}")
	var members []string
	for i := range 12 {
		members = append(members, fmt.Sprintf("member%d@example.com", i))
	}
	n.OK("table", "create", table)
	n.Run("put", table, "all@example.com", strings.Join(members, ","))
	n.Run("put", table, "all@example.com", strings.Join(append(members[1:], "new@example.com"), ", "))
	n.Warns("is not synchronized")

	dir := kit.ShortDir(t)
	clitest.WriteFile(t, filepath.Join(dir, "virtual"), []byte("all@example.com "+strings.Join(members, ",")+"\n"))
	clitest.WriteFile(t, filepath.Join(dir, "main.cf"), []byte("virtual_alias_maps = texthash:"+dir+"/virtual\n"))
	wantFit(t, n.RunOnWindow(80, "", "route", "all@example.com", "--offline", "--config-dir", dir, "--verbose").Out, 80)

	for _, command := range [][]string{{"history"}, {"history", table, "all@example.com"}, {"source", "list"}} {
		for columns, limit := range map[uint16]int{0: 100, 80: 80, 200: 100} {
			wantFit(t, n.RunOnWindow(columns, "", command...).Out, limit)
		}
	}
	clitest.Has(t, n.RunOnTerminal("", "history").Out, "added new@example.com;", "removed member0@example.com\n")
	clitest.Has(t, n.OK("history"), "BEFORE", strings.Join(members, ","))
}

// TestImport_AdvisesMerge ensures that the first step after a refused import keeps the other entries.
func TestImport_AdvisesMerge(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	n.Must("a 1\nb 2\nc 3\nd 4\ne 5\n", "table", "import", "t", "-")
	refused := n.RunIn("new 6\n", "table", "import", "t", "-")
	harmless, _, _ := strings.Cut(refused.Err, "--force")
	if refused.Code != cli.ExitData || !strings.Contains(harmless, "--merge") {
		t.Errorf("got %+v", refused)
	}
	clitest.Has(t, n.Must("new 6\n", "table", "import", "t", "-", "--merge"), "1 added, 0 changed, 0 removed")
	if empty := n.RunIn("", "table", "import", "t", "-"); empty.Code != cli.ExitData || strings.Contains(empty.Err, "--merge") {
		t.Errorf("an empty file: got %+v", empty)
	}

	// A pattern table cannot be merged.
	n.Must(strings.Repeat("/a/ OK\n", 30), "table", "import", "rules", "-", "--type", "regexp")
	refused = n.RunIn("/new/ OK\n", "table", "import", "rules", "-")
	if strings.Contains(refused.Err, "--merge") || !strings.Contains(refused.Err, "table export rules") {
		t.Errorf("got %+v", refused)
	}
}

// TestScreen_WarningBesideProgressBar ensures that a warning which arrives during an upload starts in the first column.
func TestScreen_WarningBesideProgressBar(t *testing.T) {
	t.Parallel()
	d := newRelayDesk(t)
	file := filepath.Join(d.dir, "virtual")
	clitest.WriteFile(t, file, []byte(manyEntries(2000)+"typo@example.com ann@exmaple.com\n"))
	screen := d.RunOnTerminal("", "table", "import", "virtual", file, "--merge").Out
	before, _, hasWarning := strings.Cut(screen, "postraft: warning: the entry")
	if !hasWarning || !strings.HasSuffix(before, "\r") && !strings.HasSuffix(before, "\n") {
		t.Errorf("no line starts with the warning: %q", screen)
	}
}

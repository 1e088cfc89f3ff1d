package tables

import (
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
)

// TestHistory_HintsForWatchedTable ensures that the history offers no undo where every undo is refused, and says what to do instead.
func TestHistory_HintsForWatchedTable(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "virtual")
	clitest.WriteFile(t, path, []byte("bob@example.com bob@example.net\n"))
	n := clitest.StartAgent(t, "--watch-file", "virtual="+path)
	n.WaitFor("the import", func(map[string]any) bool { return n.Run("get", "virtual", "bob@example.com").Code == cli.ExitOK })
	n.OK("table", "create", "manual")

	for _, command := range []string{"history", "history virtual", "history virtual bob@example.com"} {
		out := n.RunOnTerminal("", strings.Fields(command)...).Out
		if strings.Contains(out, "postraft undo") || !strings.Contains(out, "To revert a change of virtual, edit its watched file.") {
			t.Errorf("%s:\n%s", command, out)
		}
	}
	n.OK("put", "manual", "key", "value")
	clitest.Has(t, n.RunOnTerminal("", "history").Out, "postraft undo --index", "edit its watched file")
}

package tables

import (
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
)

// TestHistory_HidesCaches ensures that only a terminal leaves out a cache of Postfix, and that it keeps another table whose entries expire.
func TestHistory_HidesCaches(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	n.OK("table", "create", "blocked", "--expire-after", "1d")
	n.OK("put", "blocked", "spam.test", "REJECT")
	for _, cache := range []string{"screen", "verify"} {
		n.OK("table", "create", cache, "--expire-after", "1d", "--write-deadline", "100ms") // Postfix's daemons create these settings.
		n.OK("put", cache, "cached", "1")
	}

	for _, command := range []string{"history", "history --limit 1", "history --verbose"} {
		shown := n.RunOnTerminal("", strings.Fields(command)...).Out
		clitest.Has(t, shown, "spam.test", "if you name one: screen, verify")
		if strings.Contains(shown, "cached") {
			t.Errorf("%s shows a cache:\n%s", command, shown)
		}
	}
	clitest.Has(t, n.RunOnTerminal("", "history", "verify").Out, "cached")
	clitest.Has(t, n.RunOnTerminal("", "history", "--json").Out, "cached")
	clitest.Has(t, n.OK("history"), "cached")
}

// TestCaches_WriteDeadlineIsNoSign ensures that exports, replace and the undo of a limit cover a table that a client of proxywrite has
// created.
func TestCaches_WriteDeadlineIsNoSign(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	d.OK("table", "create", "mapped", "--write-deadline", "100ms")
	d.OK("table", "create", "cache", "--write-deadline", "100ms", "--max-entries", "10")
	for _, table := range []string{"mapped", "cache"} {
		d.OK("put", table, "jobs@example.com", "bob@example.com")
		d.OK("put", table, "sales@example.com", "bob@example.com")
	}

	d.OK("snapshot", "save", d.Path("backup"))
	clitest.Has(t, d.OK("snapshot", "export", d.Path("backup"), "--all", d.Path("saved")), "have a source: cache\n", "wrote mapped, virtual")
	clitest.Has(t, d.OK("table", "export", "--all", d.Path("live")), "have a source: cache\n", "wrote mapped, virtual")

	d.Run("replace", "bob@example.com", "robert@example.com")
	d.Finds("mapped", "sales@example.com", "robert@example.com")
	d.Finds("cache", "sales@example.com", "bob@example.com")

	limited := d.RunOnTerminal("", "table", "set", "mapped", "--max-entries", "1")
	d.OK(strings.Fields(clitest.UndoArguments(limited.Out))...)
	d.Finds("mapped", "jobs@example.com", "robert@example.com")
	d.Finds("mapped", "sales@example.com", "robert@example.com")
}

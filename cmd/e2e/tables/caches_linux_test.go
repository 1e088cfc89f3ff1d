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

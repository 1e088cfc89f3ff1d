package packaging

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// Line 2 of runawayRules takes exponential time for runawayKey. Its look-ahead spends the steps in a search of the standard
// library, which the race detector does not slow down.
const runawayRules = "/^b/ OK\n" + `/^(a+(?=[^@]*+))+\1$/ REJECT` + "\n"

func runawayKey() string { return strings.Repeat("a", 60) + strings.Repeat("!", 16_000) }

func rulesFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "rules")
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestRuleLimit_IsReported ensures that the status and a metric name the table and the line of a runaway rule, never the key,
// until the table is corrected.
func TestRuleLimit_IsReported(t *testing.T) {
	t.Parallel()
	address := testkit.FreePort(t)
	socket := filepath.Join(kit.ShortDir(t), "proxymap")
	n := clitest.StartAgent(t, "--http", address, "--proxymap-socket", socket, "--approve-all-raft", "--mail-version", "3.7")
	n.OK("table", "import", "headers", rulesFile(t, runawayRules), "--type", "pcre")
	client := clitest.DialProxymap(t, socket)
	client.Lookup("raft:headers", runawayKey())
	report := func() string { return n.OK("status") + clitest.Fetch(t, "http://"+address+"/metrics") }

	got := report()
	for _, want := range []string{
		"WARNING: table headers, line 2: the rule has exceeded the work limit",
		`postraft_table_rule_limit_exceeded_total{line="2",table="headers"} 1`,
		`postraft_lookups_total{result="retry",service="proxymap",table="headers"} 1`,
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the report lacks %s", want)
		}
	}
	if strings.Contains(got, "aaaaaaaa") {
		t.Error("the report shows the key")
	}

	n.OK("table", "import", "headers", rulesFile(t, "/^b/ OK\n/^a+$/ REJECT\n"))
	client.Lookup("raft:headers", runawayKey())
	if got := report(); strings.Contains(got, "work limit") {
		t.Errorf("the corrected rule is still reported:\n%s", got)
	}
}

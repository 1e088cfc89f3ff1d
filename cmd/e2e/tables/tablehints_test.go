package tables

// These tests check the hints of "postraft put" that depend on what Postfix uses the table for.

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
)

// noStdin is the first argument of Node.Must, the standard input, for a command that reads none.
const noStdin = ""

// startSiteWithoutTables starts an agent whose Postfix uses a table of each kind. None of them exists yet.
func startSiteWithoutTables(t *testing.T) *clitest.Node {
	const mainCF = `compatibility_level = 3.6
myhostname = mx.example.com
mydestination =
alias_maps =
local_recipient_maps =
relay_domains = proxy:raft:domains
relay_recipient_maps = proxy:raft:recipients
virtual_alias_maps = proxy:raft:aliases
virtual_mailbox_maps = proxy:raft:mailboxes
transport_maps = proxy:raft:transport
smtpd_sender_restrictions = check_sender_access proxy:raft:senders
`
	kit.NeedPostfixCommands(t)
	dir := kit.ShortDir(t)
	writeOldFile(t, filepath.Join(dir, "main.cf"), mainCF)
	writeOldFile(t, filepath.Join(dir, "master.cf"), mailSiteMasterCF)
	return clitest.StartAgent(t, "--postfix-config", dir)
}

// commandAdvisedByPut runs a put into a missing table, which must fail. It returns the command that the error recommends, without the
// program's name, for example "table create senders".
func commandAdvisedByPut(t *testing.T, n *clitest.Node, table string) string {
	t.Helper()
	result := n.Run("put", table, "key@example.com", "OK")
	if result.Code != cli.ExitData {
		t.Errorf("put %s: exit %d, want %d: %s", table, result.Code, cli.ExitData, result.Err)
	}
	match := regexp.MustCompile(`postraft (table (create|import|restore|rename) [^;\n]*)`).FindStringSubmatch(result.Err)
	if match == nil {
		t.Fatalf("put %s advises no command: %s", table, result.Err)
	}
	return match[1]
}

// TestHints_MissingTable ensures that put and status never advise an empty table where Postfix would then reject mail.
func TestHints_MissingTable(t *testing.T) {
	t.Parallel()
	n := startSiteWithoutTables(t)
	wantAdviceForNewTables(t, n)
	wantAdviceToRecoverLostTables(t, n)
}

// wantAdviceForNewTables checks the advice for tables that have never existed. Postfix rejects mail if a table of domains, recipients or
// aliases is empty, so put must advise an import for them.
func wantAdviceForNewTables(t *testing.T, n *clitest.Node) {
	n.Must("a 1\n", "table", "import", "aliases2", "-") // A similar name must not hide that Postfix needs "aliases".
	for table, want := range map[string]string{
		"domains":    "table import domains FILE",
		"recipients": "table import recipients FILE",
		"aliases":    "table import aliases FILE",
		"transport":  "table create transport",
		"senders":    "table create senders",
		"unused":     "table create unused",
	} {
		if got := commandAdvisedByPut(t, n, table); !strings.HasPrefix(got, want) {
			t.Errorf("put %s advises %q, want %q", table, got, want)
		}
	}
	if advice := n.Run("put", "aliases", "key@example.com", "OK").Err; !strings.Contains(advice, `"aliases2"`) {
		t.Errorf("put does not mention the similar table, which may have the entries: %s", advice)
	}
}

// wantAdviceToRecoverLostTables fills a table, and then drops or renames it. put and status must advise the same command, and running
// the command must bring the entry back. Each case thus ends with the table in place again.
func wantAdviceToRecoverLostTables(t *testing.T, n *clitest.Node) {
	for _, loss := range []struct {
		table    string
		commands []string
	}{
		{table: "senders", commands: []string{"table drop senders"}},
		{table: "recipients", commands: []string{"table drop recipients"}},
		{table: "recipients", commands: []string{"table drop recipients", "table create recipients", "table drop recipients"}},
		{table: "recipients", commands: []string{"table rename recipients users"}},
	} {
		n.Must("ann@example.com OK\n", "table", "import", loss.table, "-")
		for _, command := range loss.commands {
			n.Must(noStdin, strings.Fields(command)...)
		}
		advice := commandAdvisedByPut(t, n, loss.table)
		command, _, _ := strings.Cut(advice, " --run-dir")
		if status := n.Run("status"); !strings.Contains(status.Out, command) {
			t.Errorf("after %q, put advises %q, but status does not: %s", loss.commands, command, status.Out)
		}
		n.Must(noStdin, strings.Fields(advice)...)
		n.Finds(loss.table, "ann@example.com", "OK")
	}
}

// TestHints_MissingValue ensures that put suggests the value OK only where Postfix ignores the value.
func TestHints_MissingValue(t *testing.T) {
	t.Parallel()
	n := startSiteWithoutTables(t)
	for table, wantsOK := range map[string]bool{
		"domains":    true,
		"recipients": true,
		"aliases":    false,
		"mailboxes":  false,
		"transport":  false,
		"senders":    false,
		"unused":     false,
	} {
		n.Must(noStdin, "table", "create", table)
		result := n.Run("put", table, "key@example.com")
		if result.Code != cli.ExitUsage || strings.Contains(result.Err, "value OK") != wantsOK {
			t.Errorf("put %s: got %+v; should it suggest OK? %t", table, result, wantsOK)
		}
	}
}

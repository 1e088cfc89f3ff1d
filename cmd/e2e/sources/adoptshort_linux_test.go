package sources

import (
	"fmt"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/dict/testkit"
)

// TestAdopt_OnTerminal ensures that the migration of twelve tables fits on a screen, and that --verbose adds a diff.
func TestAdopt_OnTerminal(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	var files []string
	for i := range 9 {
		files = append(files, fmt.Sprintf("texthash:$config_directory/list%d", i))
	}
	site := newDatabaseSite(t, siteLayout{
		kind:      "mysql",
		transport: overTCP,
		mainCF:    "smtpd_relay_restrictions = reject_unauth_destination\nrelocated_maps = " + strings.Join(files, " "),
	})
	for i := range files {
		site.postfix.Write(fmt.Sprint("list", i), fmt.Sprintf("gone%d@example.com elsewhere\n", i))
	}
	site.start()
	terminal := clitest.NewCLI(t, site.agent.Path("run"))

	preview := terminal.RunOnTerminal("", "adopt", "--config-dir", site.postfix.Config()).Out
	clitest.Has(t, preview, "10 to migrate, 2 with a fallback copy, 2 unchanged", "texthash:list8", "main.cf (+", "add --apply")
	verbose := terminal.RunOnTerminal("", "adopt", "--config-dir", site.postfix.Config(), "--verbose").Out
	clitest.Has(t, verbose, "a per-host cache", "+++ "+site.postfix.Path("etc/master.cf"), "\n+virtual_alias_maps = proxy:raft:aliases")
	applied := terminal.RunOnTerminal("yes", "adopt", "--config-dir", site.postfix.Config(), "--apply").Out
	clitest.Has(t, applied, "defer_unauth_destination", "Tested: ", "known mail flows", "sample messages were accepted", "postraft status")

	for _, out := range []string{preview, applied} {
		t.Log(out)
		lines := strings.Split(strings.TrimSpace(strings.ReplaceAll(out, "\r", "")), "\n")
		if len(lines) > 40 {
			t.Errorf("the output has %d lines", len(lines))
		}
		for _, line := range lines {
			if len(line) > 100 {
				t.Errorf("this line has %d columns: %s", len(line), line)
			}
		}
	}
}

package tables

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

const offlineMainCF = `compatibility_level = 3.6
myhostname = mx.example.net
mydestination =
alias_maps =
virtual_mailbox_domains = example.com
virtual_mailbox_maps = hash:/etc/postfix/mailboxes
virtual_transport = lmtp:inet:store.example.net
`

// newRepository writes files below a new directory, and returns a CLI that has no agent.
func newRepository(t *testing.T, files map[string]string) (c clitest.CLI, dir string) {
	dir = kit.ShortDir(t)
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		clitest.WriteFile(t, path, []byte(text))
	}
	return clitest.NewCLI(t, filepath.Join(dir, "no-agent")), dir
}

// TestOffline_LocalTables ensures that a copy of /etc/postfix is checked and traced from its source text, with files and lines.
func TestOffline_LocalTables(t *testing.T) {
	t.Parallel()
	c, dir := newRepository(t, map[string]string{
		"main.cf": offlineMainCF + "virtual_alias_maps = hash:/etc/postfix/virtual\n" +
			"smtpd_client_restrictions = check_client_access cidr:/etc/postfix/clients\n",
		"mailboxes": "ann@example.com x\nbob@example.com x\n",
		"virtual": "# Aliases\ninfo@example.com ann@example.com\nsales@example.com bbo@example.com\n\n" +
			"# The mailbox comes next week.\n# nocheck: unknown-recipient\njobs@example.com eve@example.com\n",
		"clients": "192.0.2.0/24 REJECT\n192.0.2.7 OK\n",
	})
	offline := []string{"--offline", "--config-dir", dir}

	r := c.Run(append([]string{"check"}, offline...)...)
	if r.Code != cli.ExitNotFound || strings.Count(r.Out, "\n") != 2 || !strings.Contains(r.Err, "assumed: ") {
		t.Errorf("%+v", r)
	}
	clitest.Has(t, r.Out, dir+"/virtual:3: ", "bob@example.com", "[unknown-recipient]\n", dir+"/clients:2: ", "[shadowed-rule]\n")
	if r := c.Run(append([]string{"check", "--ignore", "unknown-recipient,shadowed-rule"}, offline...)...); r.Code != 0 || r.Out != "" {
		t.Errorf("with both kinds ignored: %+v", r)
	}

	for question, want := range map[string]int{
		"info@example.com --expect delivered":                    cli.ExitOK,
		"info@example.com --expect Ann@example.com":              cli.ExitOK,
		"info@example.com --expect bob@example.com":              cli.ExitNotFound,
		"info@example.com --expect rejected":                     cli.ExitNotFound,
		"info@example.com --expect rejected --client 192.0.2.7":  cli.ExitOK,
		"none@example.com --expect rejected":                     cli.ExitOK,
		"sales@example.com --expect delivered":                   cli.ExitNotFound,
		"info@example.com --expect welcomed":                     cli.ExitUsage,
		"info@example.com --expect delivered --on another-relay": cli.ExitUsage,
	} {
		if r := c.Run(append(strings.Fields("route "+question), offline...)...); r.Code != want {
			t.Errorf("route %s: want the exit code %d: %+v", question, want, r)
		}
	}
}

// TestRoute_Expect ensures that each verdict can be expected, and is told from a similar one.
func TestRoute_Expect(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	c, dir := newRepository(t, map[string]string{
		"main.cf": offlineMainCF + "virtual_alias_maps = hash:/etc/postfix/virtual\ntransport_maps = hash:/etc/postfix/transport\n" +
			"smtpd_recipient_restrictions = check_recipient_access hash:/etc/postfix/rules\n",
		"mailboxes": "ann@example.com x\ntrap@example.com x\nvoid@example.com x\nheld@example.com x\nchecked@example.com x\n",
		"virtual":   "sales@example.com ann@example.com, gone@example.com\ntypo@example.com nna@example.com\n",
		"transport": "gone@example.com error:gone\nvoid@example.com discard:\n",
		"rules": "busy@example.com DEFER\ntrap@example.com DISCARD\nheld@example.com HOLD\n" +
			"checked@example.com reject_unverified_recipient\n",
	})
	for user, verdict := range map[string]struct{ right, wrong string }{
		"ann":     {right: "Accepted", wrong: "unknown"},
		"busy":    {right: "deferred", wrong: "accepted"},
		"held":    {right: "deferred", wrong: "delivered"},
		"sales":   {right: "bounced", wrong: "deferred"},
		"typo":    {right: "bounced", wrong: "discarded"},
		"trap":    {right: "discarded", wrong: "delivered"},
		"void":    {right: "discarded", wrong: "bounced"},
		"checked": {right: "unknown", wrong: "rejected"},
	} {
		for expected, want := range map[string]int{verdict.right: cli.ExitOK, verdict.wrong: cli.ExitNotFound} {
			if r := c.Run("route", user+"@example.com", "--expect", expected, "--offline", "--config-dir", dir); r.Code != want {
				t.Errorf("%s --expect %s: want the exit code %d: %+v", user, expected, want, r)
			}
		}
	}
}

// TestCheck_WithoutAgent ensures that a newcomer learns of --offline, and on a machine without Postfix of the demo.
func TestCheck_WithoutAgent(t *testing.T) {
	t.Parallel()
	c, _ := newRepository(t, nil)
	c.Fails(cli.ExitNoAgent, []string{"--offline", "start it with"}, "check")
	if _, err := os.Stat("/etc/postfix/main.cf"); err != nil && !kit.HasPostfix() {
		c.Fails(cli.ExitConfig, []string{"Postfix is not set up", "postraft dev --demo", "make run"}, "check", "--offline")
	}
}

// TestStatus_NoCircularAdvice ensures that status does not refer to itself when the agent does not answer.
func TestStatus_NoCircularAdvice(t *testing.T) {
	t.Parallel()
	runDir := kit.ShortDir(t)
	hung, err := net.Listen("unix", filepath.Join(runDir, "admin.sock"))
	kit.Must(t, err)
	defer hung.Close()
	r := clitest.NewCLI(t, runDir).Run("status", "--timeout", "100ms")
	if r.Code != cli.ExitTempFail || strings.Contains(r.Err, "postraft status") || !strings.Contains(r.Err, "log") {
		t.Errorf("%+v", r)
	}
}

// TestOffline_NeverSilent ensures that a table which cannot be read offline makes a strict check fail.
func TestOffline_NeverSilent(t *testing.T) {
	t.Parallel()
	for setting, want := range map[string]string{
		"virtual_alias_maps = proxy:raft:virtual":        "--tables [unchecked]",
		"virtual_alias_maps = mysql:/etc/postfix/db.cf":  "[unchecked]",
		"virtual_alias_maps = hash:/etc/postfix/missing": "[missing-table]",
		"virtual_alias_maps = hash:/etc/postfix/binary":  "[unchecked]",
	} {
		c, dir := newRepository(t, map[string]string{"main.cf": offlineMainCF + setting + "\n", "mailboxes": "a@example.com x\n", "binary": ""})
		if err := os.Rename(dir+"/binary", dir+"/binary.db"); err != nil {
			t.Fatal(err)
		}
		if r := c.Run("check", "--offline", "--strict", "--config-dir", dir); r.Code != cli.ExitNotFound || !strings.Contains(r.Out, want) {
			t.Errorf("%s: want %q: %+v", setting, want, r)
		}
	}
}

// TestOffline_ExitCodes ensures that a finding which harms no mail is printed once, and fails only a strict check.
func TestOffline_ExitCodes(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		setting string
		says    string
		code    int
	}{
		{setting: "myhostname = mx2.example.net", says: "main.cf:8: myhostname is set again"},
		{setting: "virtual_alias_maps = mysql:/etc/postfix/db.cf", says: "mysql:/etc/postfix/db.cf"},
		{setting: "no equals sign", says: "main.cf:8: ", code: cli.ExitNotFound},
	} {
		c, dir := newRepository(t, map[string]string{"main.cf": offlineMainCF + tc.setting + "\n", "mailboxes": "a@example.com x\n"})
		if r := c.Run("check", "--offline", "--config-dir", dir); r.Code != tc.code || strings.Count(r.Out+r.Err, tc.says) != 1 {
			t.Errorf("%s: %+v", tc.setting, r)
		}
		if r := c.Run("check", "--offline", "--strict", "--config-dir", dir); r.Code != cli.ExitNotFound {
			t.Errorf("%s, strictly: %+v", tc.setting, r)
		}
	}
}

// TestOffline_TablesDirectory ensures that a directory stands for the raft tables, also for one that has a mirror.
func TestOffline_TablesDirectory(t *testing.T) {
	t.Parallel()
	var aliases, mailboxes strings.Builder
	count := testkit.Size(100, 50_000)
	for i := range count {
		fmt.Fprintf(&aliases, "a%d@example.com u%[1]d@example.com, u%d@example.com\n", i, i/2)
		fmt.Fprintf(&mailboxes, "u%d@example.com x\n", i)
	}
	c, dir := newRepository(t, map[string]string{
		"postfix/main.cf": offlineMainCF + "virtual_alias_maps = proxy:raft:virtual\nvirtual_mailbox_maps = proxy:raft:mailboxes\n" +
			"header_checks = regexp:/nonexistent/mirrors/headers\n",
		"tables/virtual":        aliases.String() + "late@example.com nobody@example.com\n",
		"tables/mailboxes":      mailboxes.String(),
		"tables/headers.regexp": "/^X-Spam: yes/ REJCT\n",
		"tables/spare":          "a b\n",
		"tables/README.md":      "Not a table.\n",
	})

	start := time.Now()
	r := c.Run("check", "--offline", "--config-dir", dir+"/postfix", "--tables", dir+"/tables")
	t.Logf("%d entries were checked in %v", 2*count, time.Since(start))
	if r.Code != cli.ExitNotFound || strings.Count(r.Out, "\n") != 2 {
		t.Errorf("%+v", r)
	}
	clitest.Has(t, r.Out, fmt.Sprintf("tables/virtual:%d: ", count+1), "tables/headers.regexp:1: ", "[invalid-action]")
	clitest.Has(t, r.Err, "tables/spare", "is a mirror of the table headers")
}

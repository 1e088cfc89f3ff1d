package agent

import (
	"io"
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

// TestCheck_Summary ensures that a clean check tells a person what it has covered, and gives cron nothing to mail.
func TestCheck_Summary(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	kit.NeedPostfixCommands(t)
	dir := kit.ShortDir(t)
	files := map[string]string{
		"recipients": "ann@example.com OK\nbob@example.org OK\ncid@example.org OK\n",
		"main.cf": "compatibility_level = 3.6\nmyhostname = mx.example.com\nmydestination =\nalias_maps =\nlocal_recipient_maps =\n" +
			"queue_directory = " + dir + "\nrelay_domains = example.com example.org\nrelay_recipient_maps = texthash:" + dir + "/recipients\n",
	}
	for name, text := range files {
		clitest.WriteFile(t, filepath.Join(dir, name), []byte(text))
		// Postfix's programs wait for a file that has just been written.
		if err := os.Chtimes(filepath.Join(dir, name), time.Time{}, time.Now().Add(-time.Hour)); err != nil {
			t.Fatal(err)
		}
	}
	n := clitest.StartAgent(t, "--postfix-config", dir)

	const want = "No problems in 1 table with 3 entries, for 2 hosted domains. No service relays mail for untrusted clients."
	for _, args := range [][]string{{"check"}, {"check", "--offline", "--config-dir", dir}} {
		if r := n.Run(args...); r.Code != 0 || r.Out+r.Err != "" {
			t.Errorf("%v without a terminal: %+v", args, r)
		}

		terminal := clitest.OpenTerminal(t)
		code := cli.Run(t.Context(), args, cli.Config{
			Stdin:   terminal.Program,
			Stdout:  terminal.Program,
			Stderr:  io.Discard,
			Environ: kit.Environ("POSTRAFT_RUN_DIR=" + n.RunDir),
		})
		if shown := terminal.Close(); code != 0 || strings.TrimSpace(shown) != want {
			t.Errorf("%v on a terminal exits %d with %q", args, code, shown)
		}
	}
}

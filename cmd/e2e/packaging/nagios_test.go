package packaging

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// The tests in this file run the manual's plugin for Nagios, as it is printed.

// nagiosPlugin is the section that has the script.
var nagiosPlugin = section{page: monitoring, heading: "Set up Nagios"}

// Nagios defines these exit codes for its plugins.
const (
	nagiosOK       = 0
	nagiosWarning  = 1
	nagiosCritical = 2
)

// TestManual_NagiosPlugin ensures that only a failure which leaves the mail of this relay alone is a mere warning.
func TestManual_NagiosPlugin(t *testing.T) {
	t.Parallel()
	nodes := clitest.StartRelays(t, 3)
	watched := nodes[0]
	awaitPluginResult(t, watched, nagiosOK, "OK:")

	nodes[2].Kill()
	awaitPluginResult(t, watched, nagiosWarning, "mail is not affected")

	nodes[1].Kill()
	awaitPluginResult(t, watched, nagiosCritical, "quorum is lost")

	watched.Kill()
	awaitPluginResult(t, watched, nagiosCritical, "the agent does not answer")
}

// TestManual_NagiosPluginMissingTable ensures that a missing table is critical, although the node stays ready.
func TestManual_NagiosPluginMissingTable(t *testing.T) {
	t.Parallel()
	socket := filepath.Join(kit.ShortDir(t), "proxymap")
	n := clitest.StartAgent(t, "--proxymap-socket", socket, "--mail-version", "3.7", "--proxy-read-maps", "proxy:raft:misspelt")
	testkit.Eventually(t, "the agent listens for Postfix", func() error {
		_, err := os.Stat(socket)
		return err
	})

	clitest.DialProxymap(t, socket).Lookup("raft:misspelt", "info@example.com")
	awaitPluginResult(t, n, nagiosCritical, "misspelt")
	n.OK("status", "--ready")
}

// awaitPluginResult waits until the plugin exits with wantCode, and has wantText in its first line, which is the one that Nagios displays.
func awaitPluginResult(t *testing.T, n *clitest.Node, wantCode int, wantText string) {
	t.Helper()
	program, err := os.Executable()
	kit.Must(t, err)
	script := strings.Join(readCommands(t)[nagiosPlugin], "\n")
	script = strings.ReplaceAll(script, "/usr/sbin/postraft", program+" --run-dir "+n.RunDir)

	testkit.Eventually(t, "the plugin reports "+wantText, func() error {
		output, code := kit.Command(t, "", "sh", "-c", script)
		firstLine, _, _ := strings.Cut(output, "\n")
		if code != wantCode || !strings.Contains(firstLine, wantText) {
			return fmt.Errorf("it exits %d, want %d, and prints:\n%s", code, wantCode, output)
		}
		return nil
	})
}

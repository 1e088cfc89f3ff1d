package agent

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// The configuration of a Postfix container, as containers.md describes it. The agent's container does not have the aliases.
const (
	sidecarMainCF = `compatibility_level = 3.6
myhostname = mx.example.com
mynetworks = 127.0.0.0/8
mydestination =
local_recipient_maps =
alias_maps = hash:/etc/only-beside-postfix
proxymap_service_name = ../postraft/proxymap
relay_domains = example.com
relay_recipient_maps = proxy:raft:recipients
`
	sidecarMasterCF = `smtp inet n - y - - smtpd
pickup unix n - y 60 1 pickup
cleanup unix n - y - 0 cleanup
qmgr unix n - n 300 1 qmgr
rewrite unix - - y - - trivial-rewrite
proxymap unix - - n - - proxymap
smtp unix - - y - - smtp
relay unix - - y - - smtp
error unix - - y - - error
retry unix - - y - - error
`
)

// TestAgent_WithoutPostconf ensures that an agent with the settings of the container examples checks the site, and defers unknown
// recipients while its tables are stale, although it has none of Postfix's programs.
func TestAgent_WithoutPostconf(t *testing.T) {
	t.Parallel()
	clitest.OwnRun(t)
	kit.Must(t, unix.Mount("tmpfs", "/usr/sbin", "tmpfs", 0, ""))
	dir := kit.ShortDir(t)
	kit.WriteSettled(t, filepath.Join(dir, "main.cf"), sidecarMainCF)
	kit.WriteSettled(t, filepath.Join(dir, "master.cf"), sidecarMasterCF)
	socket := filepath.Join(dir, "proxymap")
	n := clitest.StartAgentWithEnv(t, []string{"PATH=/nonexistent"}, "--postfix-config", dir, "--proxymap-socket", socket,
		"--approve-all-raft", "--watch-file", "recipients="+filepath.Join(dir, "recipients"))

	if r := n.Run("check"); r.Code == 0 || !strings.Contains(r.Out, "proxy:raft:recipients") {
		t.Errorf("check does not miss the table: %+v", r)
	}
	kit.WriteSettled(t, filepath.Join(dir, "recipients"), "ann@example.com OK\npostmaster@example.com OK\n")
	n.Finds("recipients", "ann@example.com", "OK")
	postfix := clitest.DialProxymap(t, socket)
	awaitLastMiss := func(want string) {
		t.Helper()
		testkit.Eventually(t, "the last lookup for an unknown recipient", func() error {
			if got := postfix.Lookup("raft:recipients", "@example.com"); got != want {
				return fmt.Errorf("got %q, want %q", got, want)
			}
			return nil
		})
	}
	awaitLastMiss("status=1 value=")
	n.OK("check")
	if status := n.OK("status"); !strings.Contains(status, dir+": connected; ") || strings.Contains(status, "not connected") {
		t.Errorf("the status is:\n%s", status)
	}

	kit.Must(t, os.Remove(filepath.Join(dir, "recipients")))
	awaitLastMiss("status=2 value=")

	// Without this parameter, Postfix would use its own proxymap(8).
	kit.WriteSettled(t, filepath.Join(dir, "main.cf"), strings.Replace(sidecarMainCF, "proxymap_service_name", "#", 1))
	testkit.Eventually(t, "the status reports the lost connection", func() error {
		if r := n.Run("status", "--check"); !strings.Contains(r.Out, "set proxymap_service_name in main.cf") {
			return fmt.Errorf("got %+v", r)
		}
		return nil
	})
}

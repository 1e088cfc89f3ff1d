package agent

import (
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestSockets_Denial ensures that the log and the status name the setting that decides about a table on the agent's own sockets.
// That is not main.cf where the agent has a list of its own, as in a container.
func TestSockets_Denial(t *testing.T) {
	t.Parallel()
	const ignored = "approve_all_raft lets Postfix use every raft table"
	for name, c := range map[string]struct {
		flags        []string
		table, warns string
		listsIgnored bool
	}{
		"own list": {[]string{"--proxy-read-maps", "proxy:raft:t"}, "raft:other",
			"list proxy:raft:other in postraft.cf:proxy_read_maps", false},
		"all raft tables": {[]string{"--approve-all-raft"}, "unix:passwd.byname",
			"replace proxy:unix:passwd.byname by unix:passwd.byname in main.cf", false},
		"both": {[]string{"--approve-all-raft", "--proxy-write-maps", "proxy:raft:t"}, "hash:/t",
			"replace proxy:hash:/t by hash:/t in main.cf", true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			socket := filepath.Join(kit.ShortDir(t), "proxymap")
			n := clitest.StartAgent(t, append(c.flags, "--proxymap-socket", socket, "--mail-version", "3.7")...)
			if got := clitest.DialProxymap(t, socket).Lookup(c.table, "k"); !strings.HasPrefix(got, "status=4") {
				t.Errorf("the table is not denied: %s", got)
			}
			testkit.Eventually(t, "the log says what to do", func() error { return n.Said(c.warns) })
			clitest.Has(t, n.OK("status"), "WARNING: the service proxymap denies a table", c.warns)
			if warned := n.Said(ignored) == nil; warned != c.listsIgnored {
				t.Errorf("warning that the lists have no effect: %v", warned)
			}
		})
	}
}

package cluster

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cluster/trust"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestStale_WithoutLeader ensures that a relay defers only the last lookup for an unknown recipient, both when the second of two
// nodes is down and when its own secret is wrong.
func TestStale_WithoutLeader(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	kit.NeedPostfixCommands(t)
	dir := kit.ShortDir(t)
	const mainCF = "compatibility_level = 2\nrelay_domains = relay.test\nrelay_recipient_maps = proxy:raft:users\n"
	clitest.WriteFile(t, filepath.Join(dir, "main.cf"), []byte(mainCF))
	socket := filepath.Join(dir, "proxymap")
	relays := clitest.NewRelays(t, 2, "secret")
	relay, other := relays[0], relays[1]
	relay.Args = append(relay.Args, "--postfix-config", dir, "--proxymap-socket", socket, "--mail-version", "3.7")
	relay.Start()
	other.Start()
	relay.WaitFor("a leader", func(s map[string]any) bool { return s["ready"] == true && s["leader"] != "" })
	relay.Must("ann@relay.test OK\n", "table", "import", "users", "-")

	expectRule := func(reason string) {
		t.Helper()
		relay.WaitFor(reason, func(s map[string]any) bool { return strings.Contains(fmt.Sprint(s["stale_tables"]), reason) })
		postfix := clitest.DialProxymap(t, socket)
		replies := map[string]string{"ann@relay.test": "status=0 value=OK", "ann+x@relay.test": "status=1 value=", "@relay.test": "status=2 value="}
		testkit.Eventually(t, "the answers of a stale table", func() error {
			for key, want := range replies {
				if got := postfix.Lookup("raft:users", key); got != want {
					return fmt.Errorf("%s: got %q, want %q", key, got, want)
				}
			}
			return nil
		})
		clitest.Has(t, relay.Run("route", "ann+x@relay.test", "--json").Out, "451 4.3.0", reason)
		clitest.Has(t, relay.Run("route", "ann@relay.test", "--json").Out, "250 2.1.5")
	}

	other.Kill()
	expectRule("no contact with a leader")
	relay.OK("status", "--ready")

	other.Start()
	relay.WaitFor("current tables", func(s map[string]any) bool { return s["stale_tables"] == nil })
	relay.Kill()
	clitest.WriteFile(t, relay.Secret, []byte(trust.NewSecret()))
	relay.Start()
	expectRule("secret")
	clitest.Has(t, fmt.Sprint(relay.Object("status")["not_ready"]), "Postfix still gets answers")
}

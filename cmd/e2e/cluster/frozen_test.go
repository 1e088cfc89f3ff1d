package cluster

import (
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestAgent_Frozen ensures that an agent which was stopped for some seconds, as a virtual machine can be, does not say "not
// found" for what was written meanwhile.
func TestAgent_Frozen(t *testing.T) {
	t.Parallel()
	relays := clitest.NewRelays(t, 3, "secret")
	for _, r := range relays {
		r.Args = append(r.Args, "--heartbeat-timeout", "200ms", "--approve-all-raft",
			"--proxymap-socket", filepath.Join(r.RunDir, "proxymap"))
		r.Start()
	}
	for _, r := range relays {
		r.WaitFor(r.Name+" is ready", func(s map[string]any) bool { return s["ready"] == true && s["leader"] != "" })
	}
	relays[0].OK("table", "create", "t")
	frozen, writer := relays[1], relays[0]
	if frozen.Object("status")["state"] == "leader" {
		frozen = relays[2]
	}
	for _, key := range []string{"a", "b", "c"}[:testkit.Size(2, 3)] {
		var clients []*clitest.Proxymap
		for range 20 {
			clients = append(clients, clitest.DialProxymap(t, filepath.Join(frozen.RunDir, "proxymap")))
		}
		kit.Suspend(t, frozen.Cmd.Process.Pid)
		writer.OK("put", "t", key, "v")
		time.Sleep(3 * time.Second)
		for _, c := range clients {
			c.Send("request", "lookup", "table", "raft:t", "flags", "16448", "key", key)
		}
		frozen.Cmd.Process.Signal(syscall.SIGCONT)
		for _, c := range clients {
			if got := c.Read(); got != "status=2 value=" && got != "status=0 value=v" {
				t.Errorf("lookup of %s: %s", key, got)
			}
		}
	}
}

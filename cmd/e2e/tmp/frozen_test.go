package tmp

import (
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"postraft/dict/testkit"
)

// TestAgent_Frozen ensures that an agent which was stopped for some seconds, as a virtual machine can be, does not say "not
// found" for what was written meanwhile.
func TestAgent_Frozen(t *testing.T) {
	t.Parallel()
	relays := newRelays(t, 3, "secret")
	for _, r := range relays {
		r.args = append(r.args, "--heartbeat-timeout", "200ms", "--approve-all-raft",
			"--proxymap-socket", filepath.Join(r.runDir, "proxymap"))
		r.start()
	}
	for _, r := range relays {
		r.waitFor(r.name+" is ready", func(s map[string]any) bool { return s["ready"] == true && s["leader"] != "" })
	}
	relays[0].ok("table", "create", "t")
	frozen, writer := relays[1], relays[0]
	if frozen.object("status")["state"] == "leader" {
		frozen = relays[2]
	}
	for _, key := range []string{"a", "b", "c"}[:testkit.Size(2, 3)] {
		var clients []*proxymap
		for range 20 {
			clients = append(clients, dialProxymap(t, filepath.Join(frozen.runDir, "proxymap")))
		}
		frozen.cmd.Process.Signal(syscall.SIGSTOP)
		writer.ok("put", "t", key, "v")
		time.Sleep(3 * time.Second)
		for _, c := range clients {
			c.send("request", "lookup", "table", "raft:t", "flags", "16448", "key", key)
		}
		frozen.cmd.Process.Signal(syscall.SIGCONT)
		for _, c := range clients {
			if got := c.read(); got != "status=2 value=" && got != "status=0 value=v" {
				t.Errorf("lookup of %s: %s", key, got)
			}
		}
	}
}

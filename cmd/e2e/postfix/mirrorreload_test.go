package postfix

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestMirror_NeedsReload ensures that without the packaged service, a change on any node names the relay that needs a reload, and
// that the status of that relay asks for it until Postfix has been reloaded.
func TestMirror_NeedsReload(t *testing.T) {
	t.Parallel()
	needPostfix(t)
	p := newPostfix(t, t.TempDir(), freePort(t))
	p.master.Stock = true
	mirrors := filepath.Join(p.dir, "mirrors")
	if err := os.Mkdir(mirrors, 0o755); err != nil {
		t.Fatal(err)
	}
	lookupAccount(t, "nobody").own(t, mirrors)
	mirror := "cidr:" + filepath.Join(mirrors, "clients")
	p.settings["postscreen_access_list"] = mirror
	p.start()

	nodes := newClusterWith(t, func(n *node) {
		if n.name == "n1" {
			n.args = append(n.args, "--postfix-config", p.config(), "--mirror", "clients="+mirror)
		}
	})
	relay, other := nodes[0], nodes[1]
	asksForReload := func() {
		t.Helper()
		within(t, 10*time.Second, "the status of the relay", func() error {
			if status := relay.must("", "status"); !strings.Contains(status, mirror+"; run: postfix reload") {
				return fmt.Errorf("it is: %s", status)
			}
			return nil
		})
	}

	other.must("192.0.2.0/24 permit\n", "table", "import", "clients", "-", "--type", "cidr")
	asksForReload()
	p.control("reload")
	within(t, 10*time.Second, "the end of the warning", func() error {
		if status := relay.must("", "status"); strings.Contains(status, "postfix reload") {
			return fmt.Errorf("the status is: %s", status)
		}
		return nil
	})

	put := []string{"put", "clients", "198.51.100.1", "reject"}
	ban := []string{"ban", "clients", "198.51.100.2", "reject", "--for", "1h", "--jail", "sasl", "--host", "mx1"}
	for _, change := range [][]string{put, ban} {
		if out := other.must("", change...); !strings.Contains(out, "on n1 only after a reload") {
			t.Errorf("%v says: %s", change, out)
		}
	}
	if out := other.must("", put...); strings.Contains(out, "reload") {
		t.Errorf("a change without effect says: %s", out)
	}
	asksForReload()
}

package postfix

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/dict/testkit"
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

// TestMirror_ReloadScript ensures that the packaged script reloads the instance that the agent names, and that it refuses a
// configuration which another user than root could have written.
func TestMirror_ReloadScript(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newRelay(t, nil, nil)
	request := filepath.Join(r.agent.runDir(), "reload-postfix")
	mirror := "cidr:" + filepath.Join(r.agent.dir, "clients")
	r.settings["postscreen_access_list"] = mirror
	r.start()
	r.agent.end(syscall.SIGTERM)
	r.agent.args = append(r.agent.args, "--reload-file", request, "--mirror", "clients="+mirror)
	r.agent.start()
	r.agent.ready(1)
	r.agent.must("192.0.2.1 reject\n", "table", "import", "clients", "-", "--type", "cidr", "--wait-all", "--timeout", "1m")
	if got := r.read(request); got != r.config()+"\n" {
		t.Fatalf("the request is %q", got)
	}

	runScript := func() (string, int) {
		path := "PATH=" + filepath.Dir(installed().command("postfix")) + ":" + os.Getenv("PATH")
		return command(t, "", "env", path, "sh", "../../../ops/dist/reload-postfix", request)
	}
	r.shell("chown nobody " + r.dir)
	if out, status := runScript(); status != 1 || !strings.Contains(out, "other users than root") {
		t.Errorf("in another user's directory, the script exits %d: %s", status, out)
	}
	r.quiet("reload -- version")

	r.shell("chown root " + r.dir)
	if out, status := runScript(); status != 0 {
		t.Errorf("the script exits %d: %s", status, out)
	}
	r.logged("reload -- version")
	if left, _ := filepath.Glob(request + "*"); len(left) > 0 {
		t.Errorf("the request is left: %q", left)
	}
}

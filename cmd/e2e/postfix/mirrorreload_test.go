package postfix

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestMirror_NeedsReload ensures that without the packaged service, a change on any node names the relay that needs a reload, and
// that the status of that relay asks for it until Postfix has been reloaded.
func TestMirror_NeedsReload(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	kit.NeedPostfix(t)
	p := newPostfix(t, t.TempDir(), testkit.FreePorts(t, 1))
	p.master.Stock = true
	mirrors := filepath.Join(p.Dir, "mirrors")
	if err := os.Mkdir(mirrors, 0o755); err != nil {
		t.Fatal(err)
	}
	kit.LookupAccount(t, "nobody").Own(t, mirrors)
	mirror := "cidr:" + filepath.Join(mirrors, "clients")
	p.settings["postscreen_access_list"] = mirror
	p.start()

	nodes := newClusterWith(t, func(n *kit.Agent) {
		if n.Name == "n1" {
			n.Args = append(n.Args, "--postfix-config", p.Config(), "--mirror", "clients="+mirror)
		}
	})
	relay, other := nodes[0], nodes[1]
	asksForReload := func() {
		t.Helper()
		testkit.Eventually(t, "the status of the relay", func() error {
			if status := relay.Must("", "status"); !strings.Contains(status, mirror+"; run: postfix reload") {
				return fmt.Errorf("it is: %s", status)
			}
			return nil
		})
	}

	other.Must("192.0.2.0/24 permit\n", "table", "import", "clients", "-", "--type", "cidr")
	asksForReload()
	p.Reload()
	testkit.Eventually(t, "the end of the warning", func() error {
		if status := relay.Must("", "status"); strings.Contains(status, "postfix reload") {
			return fmt.Errorf("the status is: %s", status)
		}
		return nil
	})

	// The other node learns of the relay's mirror in the background. Only a real change gets the notice, so each attempt has a new key.
	const notice = "on n1 only after a reload"
	var put []string
	attempts := 0
	testkit.Eventually(t, "a put names the relay", func() error {
		attempts++
		put = []string{"put", "clients", fmt.Sprintf("2001:db8::%x", attempts), "reject"}
		if out := other.Must("", put...); !strings.Contains(out, notice) {
			return fmt.Errorf("it says: %s", out)
		}
		return nil
	})
	ban := []string{"ban", "clients", "198.51.100.2", "reject", "--for", "1h", "--jail", "sasl", "--host", "mx1"}
	if out := other.Must("", ban...); !strings.Contains(out, notice) {
		t.Errorf("a ban says: %s", out)
	}
	if out := other.Must("", put...); strings.Contains(out, "reload") {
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
	request := filepath.Join(r.Agent.Path("run"), "reload-postfix")
	mirror := "cidr:" + filepath.Join(r.Agent.Dir, "clients")
	r.settings["postscreen_access_list"] = mirror
	r.start()
	r.Agent.End(syscall.SIGTERM)
	r.Agent.Args = append(r.Agent.Args, "--reload-file", request, "--mirror", "clients="+mirror)
	r.Agent.Start()
	r.Agent.AwaitReady(1)
	r.Agent.Must("192.0.2.1 reject\n", "table", "import", "clients", "-", "--type", "cidr", "--wait-all", "--timeout", "1m")
	if got := r.read(request); got != r.Config()+"\n" {
		t.Fatalf("the request is %q", got)
	}

	runScript := func() (string, int) {
		path := "PATH=" + filepath.Dir(kit.PostfixCommand("postfix")) + ":" + os.Getenv("PATH")
		return kit.Command(t, "", "env", path, "sh", "../../../ops/dist/reload-postfix", request)
	}
	r.shell("chown nobody " + r.Dir)
	if out, status := runScript(); status != 1 || !strings.Contains(out, "other users than root") {
		t.Errorf("in another user's directory, the script exits %d: %s", status, out)
	}
	r.quiet("reload -- version")

	r.shell("chown root " + r.Dir)
	if out, status := runScript(); status != 0 {
		t.Errorf("the script exits %d: %s", status, out)
	}
	r.AwaitLog("reload -- version")
	if left, _ := filepath.Glob(request + "*"); len(left) > 0 {
		t.Errorf("the request is left: %q", left)
	}
}

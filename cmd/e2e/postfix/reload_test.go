package postfix

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// "postfix reload" only sends a signal. The tests in this file make one process act on it late, as on a busy host.

// suspend stops a process until resume is called or the test ends.
func suspend(t *testing.T, pid int) (resume func()) {
	t.Helper()
	kit.Suspend(t, pid)
	resume = sync.OnceFunc(func() { syscall.Kill(pid, syscall.SIGCONT) })
	t.Cleanup(resume)
	return resume
}

func (p *postfix) masterPID() int {
	p.t.Helper()
	text, err := os.ReadFile(filepath.Join(p.Dir, "q/pid/master.pid"))
	if err != nil {
		p.t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		p.t.Fatal(err)
	}
	return pid
}

// TestAdoptApply_LateReload ensures that the new tables are not requested from a proxymap(8) that does not approve them yet.
func TestAdoptApply_LateReload(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newRelay(t, map[string]string{"virtual_alias_maps": "proxy:lmdb:$config_directory/virtual"},
		map[string]string{"lmdb:virtual": "info@alias.test box@relay.test\n"})
	r.start()
	r.wantRcpt("a@sender.test", "info@alias.test", "250")

	var migration sync.WaitGroup
	defer migration.Wait()
	resume := suspend(t, r.masterPID())
	defer resume()
	migration.Go(func() {
		if out, status := r.TryAdopt(); status != 0 {
			t.Errorf("exit status %d:\n%s", status, out)
		}
	})
	r.AwaitLog("refreshing the Postfix mail system")
	time.Sleep(time.Second) // The delay is the fault. The test passes with any other.
	resume()
	migration.Wait()

	r.wantRcpt("a@sender.test", "info@alias.test", "250")
	r.quiet("fatal:", "to approve this table")
}

// TestFrontEnd_Replaced ensures that no lookup is deferred by a front end that has not yet noticed the reload that has removed it,
// together with its stock service.
func TestFrontEnd_Replaced(t *testing.T) {
	f := newFixture(t, func(f *fixture) { f.settings["proxy_read_maps"] = "proxy:static:x $virtual_alias_maps" })
	c := f.Proxymap("proxymap")
	defer c.Close()
	if status, _, err := c.Lookup("raft:virtual", "alias@alias.test"); status != kit.StatusOK || err != nil {
		t.Fatalf("lookup before the reload: status %s, %v", status, err)
	}

	f.master.Stock = true
	f.configure()
	aged(t, filepath.Join(f.Config(), "main.cf"))
	f.started(f.frontEnd())
	resume := suspend(t, f.frontEnd())
	f.Reload()
	testkit.Eventually(t, "the removal of the stock service", func() error {
		conn, err := net.Dial("unix", filepath.Join(f.Dir, "q/private/proxymap-local"))
		if err != nil {
			return nil
		}
		conn.Close()
		return errors.New("it still has its socket")
	})
	late := time.AfterFunc(100*time.Millisecond, resume)
	defer late.Stop()
	if status, value, err := c.Lookup("static:x", "key"); status != kit.StatusOK || value != "x" || err != nil {
		t.Errorf("lookup during the reload: status %s, value %q, %v", status, value, err)
	}
}

package agent

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"postraft/cluster/trust"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestAliases_Served ensures that an agent answers for a table of an unchanged main.cf, shows so, and reloads
// other aliases on SIGHUP.
func TestAliases_Served(t *testing.T) {
	t.Parallel()
	dir := kit.ShortDir(t)
	if err := os.WriteFile(filepath.Join(dir, "secret"), []byte(trust.NewSecret()), 0o600); err != nil {
		t.Fatal(err)
	}
	conf := filepath.Join(dir, "postraft.cf")
	const approvals = "proxy_read_maps = proxy:hash:/v, proxy:hash:/w\nproxy_write_maps = proxy:hash:/v\n"
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(conf, []byte("bootstrap_expect = 1\n"+approvals+text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write("alias = hash:/v=virtual\n")
	read, rw := filepath.Join(dir, "read"), filepath.Join(dir, "write")
	n := clitest.StartAgentIn(t, dir, "--config", conf, "--proxymap-socket", read, "--proxywrite-socket", rw, "--mail-version", "3.7.11")
	n.OK("table", "create", "virtual")
	n.OK("put", "virtual", "k", "v")
	r, w := clitest.DialProxymap(t, read), clitest.DialProxymap(t, rw)
	if got := r.Lookup("hash:/v", "k"); got != "status=0 value=v" {
		t.Errorf("lookup: %s", got)
	}
	if got := w.Ask("request", "update", "table", "hash:/v", "flags", "0", "key", "k", "value", "w"); got != "status=0" {
		t.Errorf("update: %s", got)
	}
	if got := n.OK("get", "virtual", "k"); got != "w\n" {
		t.Errorf("get: %s", got)
	}
	if got := n.OK("status"); !strings.Contains(got, "\nALIAS    TABLE\nhash:/v  virtual\n") {
		t.Errorf("status: %s", got)
	}
	if got := n.OK("table", "info", "virtual"); !strings.Contains(got, "\nalias    hash:/v\n") {
		t.Errorf("table info: %s", got)
	}
	if got := n.Object("table", "info", "virtual"); fmt.Sprint(got["aliases"]) != "[hash:/v]" || got["name"] != "virtual" {
		t.Errorf("table info: %v", got)
	}
	write("alias = hash:/w=virtual\n")
	n.Cmd.Process.Signal(syscall.SIGHUP)
	testkit.Eventually(t, "SIGHUP brings another alias", func() error {
		if got := r.Lookup("hash:/w", "k"); got != "status=0 value=w" {
			return fmt.Errorf("%s", got)
		}
		return nil
	})
	if got := r.Lookup("hash:/v", "k"); got != "status=4 value=" {
		t.Errorf("lookup of a former alias: %s", got)
	}
}

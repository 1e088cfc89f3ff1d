package agent

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/cluster/trust"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
)

// agentStarted is what an agent logs at the end of each start.
const agentStarted = `msg="agent started"`

// awaitStart waits for the end of an agent's start. The status can be ready earlier: the agent then has yet to open the HTTPS API, to
// report what it cannot open, and to pass its state to the metrics and health checks.
func awaitStart(t *testing.T, agent *kit.Child) {
	t.Helper()
	testkit.Eventually(t, "the agent has finished its start", func() error { return agent.Said(agentStarted) })
}

// TestAgent_LifeAndSockets ensures that an agent serves its direct sockets, tells systemd, reloads a changed
// configuration on SIGHUP, ends cleanly on SIGTERM, and finds its tables again.
func TestAgent_LifeAndSockets(t *testing.T) {
	dir := kit.ShortDir(t)
	if err := os.WriteFile(filepath.Join(dir, "secret"), []byte(trust.NewSecret()), 0o600); err != nil {
		t.Fatal(err)
	}
	conf := filepath.Join(dir, "postraft.cf")
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(conf, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write("bootstrap_expect = 1\nproxy_read_maps = proxy:raft:a\nproxy_write_maps = proxy:raft:a\n")
	notify, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: filepath.Join(dir, "notify"), Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer notify.Close()
	t.Setenv("NOTIFY_SOCKET", filepath.Join(dir, "notify"))
	told := func() string {
		t.Helper()
		notify.SetReadDeadline(time.Now().Add(testkit.Patience))
		b := make([]byte, 100)
		for {
			n, err := notify.Read(b)
			if err != nil {
				t.Fatal(err)
			}
			// The number of keep-alive messages depends on how long the test has taken.
			if state := string(b[:n]); state != "WATCHDOG=1" {
				return state
			}
		}
	}
	read, rw := filepath.Join(dir, "read"), filepath.Join(dir, "write")
	args := []string{"--config", conf, "--proxymap-socket", read, "--proxywrite-socket", rw, "--mail-version", "3.7.11"}
	n := clitest.StartAgentIn(t, dir, args...)
	if got := told(); got != "READY=1" {
		t.Errorf("systemd was told %q", got)
	}

	w := clitest.DialProxymap(t, rw)
	// The agent answers the open before it has created the table.
	testkit.Eventually(t, "opening an approved table creates it", func() error {
		if got := w.Ask("request", "open", "table", "raft:a", "flags", "0"); !strings.HasPrefix(got, "status=0 ") {
			t.Fatalf("open: %s", got)
		}
		if r := n.Run("table", "info", "a"); r.Code != 0 {
			return fmt.Errorf("%s", r.Err)
		}
		return nil
	})
	if got := w.Ask("request", "update", "table", "raft:a", "flags", "16576", "key", "k", "value", "v"); got != "status=0" {
		t.Errorf("update: %s", got)
	}
	r := clitest.DialProxymap(t, read)
	if got := r.Lookup("raft:a", "k"); got != "status=0 value=v" {
		t.Errorf("lookup after update: %s", got)
	}
	if got := r.Lookup("raft:a", "none"); got != "status=1 value=" {
		t.Errorf("lookup of nothing: %s", got)
	}
	if got := r.Lookup("raft:b", "k"); got != "status=4 value=" {
		t.Errorf("lookup in a table that is not approved: %s", got)
	}
	if got := n.OK("get", "a", "k"); got != "v\n" {
		t.Errorf("get: %q", got)
	}
	if info, err := os.Stat(rw); err != nil || info.Mode().Perm() != 0o660 {
		t.Errorf("mode of the proxywrite socket: %v %v", info.Mode(), err)
	}

	write("bootstrap_expect = 1\nproxy_read_maps = proxy:raft:a proxy:raft:b\nvoters = 3\n")
	n.Cmd.Process.Signal(syscall.SIGHUP)
	testkit.Eventually(t, "SIGHUP approves another table", func() error {
		if got := r.Lookup("raft:b", "k"); got != "status=2 value=" { // it does not exist: RETRY
			return fmt.Errorf("%s", got)
		}
		return nil
	})
	write("bootstrap_expect = 1\nproxy_read_maps = proxy:raft:a\nnonsense\n")
	n.Cmd.Process.Signal(syscall.SIGHUP)
	testkit.Eventually(t, "the invalid configuration is refused", func() error { return n.Said("cannot reload the configuration") })

	n.WaitFor("the agent still answers", func(s map[string]any) bool { return s["ready"] == true })
	if code, took := n.End(syscall.SIGTERM); code != 0 {
		t.Errorf("SIGTERM: exit %d after %v", code, took)
	}
	if got := told(); got != "STOPPING=1" {
		t.Errorf("systemd was told %q", got)
	}
	log := n.Child.Out.String()
	for _, want := range []string{"changed settings require a restart", "settings=[voters]", "cannot reload the configuration",
		"postraft.cf line 3: expected NAME = VALUE"} {
		if !strings.Contains(log, want) {
			t.Errorf("the log does not say %q", want)
		}
	}
	for _, path := range []string{read, rw} {
		if _, err := os.Lstat(path); err != nil {
			t.Errorf("a daemon that starts now would not find its socket: %v", err)
		}
	}
	for _, path := range []string{filepath.Join(n.RunDir, api.AdminSocket), filepath.Join(n.RunDir, "handoff.sock")} {
		if _, err := os.Lstat(path); err == nil {
			t.Errorf("%s is still there after the end", path)
		}
	}
	start := "start it with: postraft agent"
	if _, err := os.Stat("/run/systemd/system"); err == nil {
		start = "start it with: systemctl start postraft"
	}
	n.Fails(cli.ExitNoAgent, []string{"postraft: status: no agent at ", start}, "status", "--timeout", "100ms")

	write("")
	again := clitest.StartAgentIn(t, dir, args...)
	if got := again.OK("get", "a", "k"); got != "v\n" {
		t.Errorf("get after a restart: %q", got)
	}
	again.Cmd.Process.Kill()
	again.Exit()
	third := clitest.StartAgentIn(t, dir, args...) // the sockets of a killed agent are in the way of nobody
	if got := third.OK("get", "a", "k"); got != "v\n" {
		t.Errorf("get after kill -9: %q", got)
	}
	third.End(syscall.SIGTERM)
	if third.Said("graceful shutdown timed out") == nil {
		t.Error("the agent gave up before its shutdown was complete")
	}
}

// TestAgent_Refused ensures that an agent that cannot start says why in one line, with exit code 78.
func TestAgent_Refused(t *testing.T) {
	dir := kit.ShortDir(t)
	secret := filepath.Join(dir, "secret")
	if err := os.WriteFile(secret, []byte(trust.NewSecret()), 0o644); err != nil {
		t.Fatal(err)
	}
	c := clitest.NewCLI(t, dir)
	run := func(args ...string) clitest.Result {
		return c.Run(append([]string{"agent", "--config", os.DevNull, "--data-dir", filepath.Join(dir, "data"), "--run-dir",
			filepath.Join(dir, "run"),
			"--bind", testkit.FreePort(t), "--gossip", testkit.FreePort(t), "--http", ""}, args...)...)
	}
	c.Failed(run("--secret-file", secret), cli.ExitConfig, []string{"postraft: agent: ", secret, "is accessible to other users", "chmod o= "})
	c.Failed(run("--secret-file", secret+".none"), cli.ExitConfig, []string{"no such file", "postraft keygen"})
	os.Chmod(secret, 0o600)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	c.Failed(run("--secret-file", secret, "--bind", taken.Addr().String()), cli.ExitConfig,
		[]string{"address already in use", "check with postraft status", "--bind"})
	c.Failed(run("--secret-file", secret, "--postfix-config", "/nonexistent", "--proxymap-socket", filepath.Join(dir, "s")),
		cli.ExitConfig, []string{"/nonexistent"})
	c.Failed(run("--voters", "x"), cli.ExitUsage, []string{"--voters", "want a number"})
	n := clitest.StartAgent(t)
	c.Failed(run("--secret-file", secret, "--run-dir", n.RunDir), cli.ExitConfig, []string{"another process is listening", "its own"})
	if got := n.OK("table", "list"); !strings.HasPrefix(got, "TABLE") {
		t.Errorf("the first agent after the second was refused: %q", got)
	}
}

// TestStatus_Fields ensures that the fields that scripts rely on are there, and that the only voter cannot go.
func TestStatus_Fields(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	n.OK("table", "create", "a")
	s := n.Object("status")
	for _, name := range strings.Fields("name id state leader term applied_index commit_index last_log_index ready voters tables") {
		if _, ok := s[name]; !ok {
			t.Errorf("status has no %s: %v", name, s)
		}
	}
	if s["name"] != "n1" || s["state"] != "leader" || s["leader"] != "n1" || s["ready"] != true ||
		fmt.Sprint(s["voters"]) != "[n1]" || len(s["tables"].([]any)) != 1 {
		t.Errorf("status: %v", s)
	}
	if out := n.OK("status"); !strings.Contains(out, "role     voter, leader, term ") ||
		!strings.Contains(out, "\na      hash  0 ") {
		t.Errorf("status: %s", out)
	}
	var members []map[string]any
	n.Document(&members, "members")
	if len(members) != 1 || clitest.Fields(members[0]) != "address alive applied_index id leader name role version zone" {
		t.Errorf("members: %v", members)
	}
	n.Fails(cli.ExitUsage, []string{"postraft: leave: ", "only voter"}, "leave")
	n.Fails(cli.ExitNotFound, []string{"remove n9: no such member", "postraft members"}, "remove", "n9")
	n.Fails(cli.ExitNotFound, []string{"no such member"}, "transfer-leader", "n9")
	n.Fails(cli.ExitUsage, []string{"n1 is running", "postraft leave"}, "remove", "n1")
	n.Fails(cli.ExitTempFail, []string{"same secret"}, "join", "--timeout", "3s", testkit.FreePort(t))
	n.Fails(cli.ExitUsage, []string{"usage: postraft join HOST"}, "join")
	n.Fails(cli.ExitUsage, []string{`unknown command "frob"`}, "frob")
	n.Fails(cli.ExitUsage, []string{`unknown command "frob"`, "see: postraft table --help"}, "table", "frob")
	n.Fails(cli.ExitUsage, []string{`unknown command "table frob"`}, "help", "table", "frob")
	n.Fails(cli.ExitUsage, []string{"unknown flag: --frob"}, "status", "--frob")
	n.Fails(cli.ExitUsage, []string{"must be greater than 0"}, "status", "--timeout", "0s")
	if r := n.Run("__complete", "table", "info", ""); !strings.HasPrefix(r.Out, "a\n") {
		t.Errorf("completion of tables: %+v", r)
	}
}

// TestAgent_HandsOver ensures that a leader hands its leadership over at SIGTERM. The other of two voters could not win it alone.
func TestAgent_HandsOver(t *testing.T) {
	t.Parallel()
	first := clitest.StartAgent(t, "--heartbeat-timeout", "2s")
	second := clitest.JoinAgent(t, first, "--name", "n2", "--heartbeat-timeout", "2s")
	first.WaitFor("it leads two voters", func(s map[string]any) bool {
		return s["state"] == "leader" && fmt.Sprint(s["voters"]) == "[n1 n2]"
	})
	second.AwaitReady(2) // It can stand for election only once it knows that it votes.
	first.End(syscall.SIGTERM)
	testkit.Eventually(t, "the other voter has led", func() error { return second.Said("became the leader") })
}

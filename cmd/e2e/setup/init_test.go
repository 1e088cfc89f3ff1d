package setup

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"postraft/cluster/trust"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/cmd/internal/setup"
	"postraft/dict/base/testkit"
)

// A host has the files and ports of one node.
type host struct {
	clitest.CLI
	t      *testing.T
	config string
	secret string
	data   string
	flags  []string // of init
}

func newHost(t *testing.T, name string) *host {
	dir := kit.ShortDir(t)
	h := &host{
		CLI:    clitest.NewCLI(t, filepath.Join(dir, "run")),
		t:      t,
		config: filepath.Join(dir, "etc", "postraft.cf"),
		secret: filepath.Join(dir, "etc", "secret"),
		data:   filepath.Join(dir, "data"),
	}
	h.flags = []string{"--config", h.config, "--name", name, "--data-dir", h.data, "--http", "", "--heartbeat-timeout", "200ms",
		"--bind", testkit.FreePort(t), "--gossip", testkit.FreePort(t)}
	return h
}

// init runs "postraft init" with the host's flags, which args can override.
func (h *host) init(stdin string, args ...string) clitest.Result {
	h.t.Helper()
	return h.RunIn(stdin, append(append([]string{"init"}, h.flags...), args...)...)
}

func (h *host) mustInit(stdin string, args ...string) clitest.Result {
	h.t.Helper()
	result := h.init(stdin, args...)
	if result.Code != cli.ExitOK {
		h.t.Fatalf("init %v: exit %d: %s", args, result.Code, result.Err)
	}
	return result
}

// startAgent does what the service would do.
func (h *host) startAgent() *kit.Child {
	h.t.Helper()
	agent := clitest.StartChild(h.t, nil, "agent", "--config", h.config)
	h.WaitFor("the agent answers", func(map[string]any) bool { return true })
	return agent
}

func (h *host) read(path string) string {
	h.t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		h.t.Fatal(err)
	}
	return string(text)
}

func (h *host) write(path, text string) {
	h.t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		h.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		h.t.Fatal(err)
	}
}

func (h *host) hasNoFiles() {
	h.t.Helper()
	if files, _ := filepath.Glob(filepath.Join(filepath.Dir(h.config), "*")); len(files) > 0 {
		h.t.Errorf("a refused init has written %v", files)
	}
}

// startFirst returns the first node of a cluster.
func startFirst(t *testing.T) (*host, *kit.Child) {
	t.Helper()
	return startAlone(t, "mx1")
}

// TestInit_Cluster ensures that an invitation makes a second node, and that repeating either command changes nothing.
func TestInit_Cluster(t *testing.T) {
	t.Parallel()
	first, _ := startFirst(t)
	first.OK("table", "create", "virtual")
	first.OK("put", "virtual", "info@example.com", "alice@example.com")
	invitation := first.OK("invite")
	if strings.Count(invitation, "\n") != 1 {
		t.Errorf("the invitation is not one line: %q", invitation)
	}

	second := newHost(t, "mx2")
	if result := second.mustInit("Welcome to mx1\r\n"+invitation, "--join", "-", "--no-start"); !strings.Contains(result.Err, "two voters") {
		t.Errorf("no warning of two voters: %q", result.Err)
	}
	second.startAgent()
	joined := second.mustInit(invitation, "--join", "-")
	if got := second.OK("get", "--local", "virtual", "info@example.com"); got != "alice@example.com\n" {
		t.Errorf("init has returned before the node caught up: %q", got)
	}
	if secret := strings.TrimSpace(first.read(first.secret)); strings.Contains(joined.Out+joined.Err+second.read(second.config), secret) {
		t.Error("the secret is in the output or the configuration")
	}
	if info, err := os.Stat(second.secret); err != nil || info.Mode().Perm()&0o027 != 0 {
		t.Errorf("the secret file is not private: %v, %v", info, err)
	}
	// On a busy machine, the new voter can miss a heartbeat and cause an election.
	testkit.Eventually(t, "two healthy nodes have a note, and no warning", func() error {
		status := second.Run("status").Out
		if strings.Contains(status, "WARNING") || !strings.Contains(status, "2 voters") {
			return errors.New(status)
		}
		return nil
	})

	for _, h := range []*host{first, second} {
		h.write(h.config, h.read(h.config)+"log_level = warn\n")
		before := h.read(h.config) + h.read(h.secret)
		for _, args := range [][]string{{"--json"}, {"--json", "--join", "-"}} {
			if result := h.mustInit(invitation, args...); !strings.Contains(result.Out, `"changed": false`) {
				t.Errorf("init %v again: %s", args, result.Out)
			}
		}
		h.Failed(h.init("", "--zone", "berlin"), cli.ExitConfig, []string{"already set up", "zone"})
		if h.read(h.config)+h.read(h.secret) != before {
			t.Error("a repeated init has changed the files")
		}
	}
}

// TestInit_ResumedJoin ensures that init waits for the vote of a node that an interrupted init has already made a member.
func TestInit_ResumedJoin(t *testing.T) {
	t.Parallel()
	first, _ := startFirst(t)
	invitation := first.OK("invite")
	second := newHost(t, "mx2")
	second.mustInit(invitation, "--join", "-", "--no-start")
	second.startAgent()
	testkit.Eventually(t, "mx2 has joined", func() error {
		if status := second.Run("status", "--json"); !strings.Contains(status.Out, `"ready": true`) {
			return errors.New(status.Out + status.Err)
		}
		return nil
	})
	if joined := second.mustInit(invitation, "--join", "-"); !strings.Contains(joined.Out, "The voters are: mx1 mx2") {
		t.Errorf("init has returned before the node could vote: %q", joined.Out)
	}
}

// TestInit_NoSecondCluster ensures that the first node neither forms a new cluster nor a new secret after it has lost a file.
func TestInit_NoSecondCluster(t *testing.T) {
	t.Parallel()
	h, agent := startFirst(t)
	agent.End(syscall.SIGTERM)
	config := h.read(h.config)
	secret := h.read(h.secret)

	os.Remove(h.secret)
	h.Failed(h.init("", "--no-start"), cli.ExitConfig, []string{h.secret, "missing"})
	os.Remove(h.config)
	h.Failed(h.init("", "--no-start"), cli.ExitConfig, []string{h.data})
	h.hasNoFiles()

	h.write(h.config, config)
	h.write(h.secret, secret)
	os.RemoveAll(h.data)
	h.startAgent()
	h.Failed(h.init("", "--timeout", "1s"), cli.ExitConfig, []string{"lost the data", "--join"})
	h.Fails(cli.ExitTempFail, []string{"not joined"}, "invite")
}

// TestInit_JoinNamesTheFault ensures that a join that cannot work says why, and writes nothing.
func TestInit_JoinNamesTheFault(t *testing.T) {
	t.Parallel()
	first, _ := startFirst(t)
	good := strings.TrimSpace(first.OK("invite", "--config", first.config))
	altered := func(change func(*setup.Invitation)) string {
		invitation, err := setup.ParseInvitation(good)
		if err != nil {
			t.Fatal(err)
		}
		change(invitation)
		return invitation.Text()
	}
	closed := testkit.FreePort(t)
	_, closedPort, _ := net.SplitHostPort(closed)
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()

	tests := []struct {
		name  string
		input string
		args  []string
		code  int
		says  string
	}{
		{"raft port", altered(func(i *setup.Invitation) { i.Members[0].Address = closed }), nil, cli.ExitTempFail, "port " + closedPort + " of mx1"},
		{"gossip port", altered(func(i *setup.Invitation) { i.Gossip = closed }), nil, cli.ExitTempFail, "port " + closedPort + " of mx1"},
		{"own port", good, []string{"--bind", busy.Addr().String()}, cli.ExitConfig, busy.Addr().String()},
		{"name", good, []string{"--name", "mx1"}, cli.ExitConfig, "the name mx1 is in use"},
		{"version", altered(func(i *setup.Invitation) { i.Level++ }), nil, cli.ExitConfig, "install version unknown"},
		{"format", strings.Replace(good, "-1:", "-2:", 1), nil, cli.ExitData, "newer version"},
		{"secret", altered(func(i *setup.Invitation) { i.Secrets[0] = trust.NewSecret() }), nil, cli.ExitConfig, "does not accept the secret"},
		{"truncated", good[:len(good)-3], nil, cli.ExitData, "incomplete"},
		{"failed invite", "", nil, cli.ExitData, "no invitation"},
		{"empty flag", good, []string{"--join", ""}, cli.ExitData, "postraft invite"},
		{"argument", "", []string{"--join", good}, cli.ExitUsage, "must not be an argument"},
		{"bootstrap", good, []string{"--bootstrap-expect", "1"}, cli.ExitUsage, "must not bootstrap"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			h := newHost(t, "mx2")
			result := h.init(test.input, append([]string{"--join", "-"}, test.args...)...)
			h.Failed(result, test.code, []string{test.says})
			if strings.Contains(result.Err, good[30:60]) {
				t.Errorf("the error shows the invitation: %s", result.Err)
			}
			h.hasNoFiles()
		})
	}

	t.Run("member of another cluster", func(t *testing.T) {
		other, _ := startFirst(t)
		before := other.read(other.secret)
		other.Failed(other.init(good, "--join", "-"), cli.ExitConfig, []string{"another cluster"})
		if other.read(other.secret) != before {
			t.Error("the secret was replaced")
		}
	})
}

// TestInit_ExistingFiles ensures that init replaces only what nobody has put work into.
func TestInit_ExistingFiles(t *testing.T) {
	t.Parallel()
	h := newHost(t, "mx1")
	const foreign = "join = mx7.example.com\n"
	h.write(h.config, foreign)
	h.Failed(h.init("", "--no-start"), cli.ExitConfig, []string{h.config, "did not write it"})
	if _, err := os.Stat(h.secret); err == nil || h.read(h.config) != foreign {
		t.Error("a refused init has changed the files")
	}

	// An interruption can leave the secret beside the package's example.
	secret := trust.NewSecret() + "\n"
	h.write(h.secret, secret)
	h.write(h.config, h.read("../../../ops/dist/package/postraft.cf"))
	h.mustInit("", "--no-start", "--zone", "berlin", "--syslog", "--mirror", "a=cidr:/m/a", "--mirror", "b=cidr:/m/b")
	h.Failed(h.init("", "--voters", "3"), cli.ExitConfig, []string{"postraft agent --config " + h.config})
	for _, line := range []string{"zone = berlin", "syslog = yes", "mirror = a=cidr:/m/a, b=cidr:/m/b", "voters = 3", "http ="} {
		if !strings.Contains(h.read(h.config), "\n"+line+"\n") {
			t.Errorf("the configuration lacks %q:\n%s", line, h.read(h.config))
		}
	}

	edited := h.read(h.config) + "# my note\n"
	h.write(h.config, edited)
	h.Failed(h.init("", "--no-start", "--zone", "paris"), cli.ExitConfig, []string{"edited", "zone"})
	if h.read(h.config) != edited || h.read(h.secret) != secret {
		t.Error("init has replaced the secret or an edited configuration")
	}
}

package agent

import (
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"postraft/cluster/trust"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/opstest"
)

// checking prepares a configuration file and returns a cli, the file's path, and what checks it.
func checking(t *testing.T, text string) (c clitest.CLI, dir, conf string, check func(args ...string) clitest.Result) {
	t.Helper()
	dir = kit.ShortDir(t)
	conf = filepath.Join(dir, "postraft.cf")
	for path, text := range map[string]string{conf: text, filepath.Join(dir, "secret"): trust.NewSecret()} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c = clitest.NewCLI(t, filepath.Join(dir, "run"))
	return c, dir, conf, func(args ...string) clitest.Result {
		return c.Run(append([]string{"agent", "--check-config", "--config", conf, "--name", "n1", "--data-dir",
			filepath.Join(dir, "data"), "--run-dir", c.RunDir, "--secret-file", filepath.Join(dir, "secret")}, args...)...)
	}
}

// TestCheckConfig_WatchFile ensures that a watched file that cannot be read is warned of, and one that can is not.
func TestCheckConfig_WatchFile(t *testing.T) {
	_, dir, conf, check := checking(t, "")
	there, away := conf, filepath.Join(dir, "away")
	r := check("--watch-file", "a="+there, "--watch-file", "cidr:b="+away)
	want := "warning: watch_file: open " + away + ": no such file or directory: table b is left unchanged"
	if r.Code != cli.ExitOK || !strings.Contains(r.Out, want) || strings.Contains(r.Out, "table a") {
		t.Errorf("want %q and nothing of table a: %+v", want, r)
	}
}

// TestCheckConfig_InEffect ensures that a good configuration is printed with the place that each value comes from and
// without the secret, and that nothing is started or made.
func TestCheckConfig_InEffect(t *testing.T) {
	c, dir, conf, check := checking(t, "voters = 3\n\nmax_staleness = 1m\nproxy_read_maps = proxy:raft:a,\n  proxy:raft:b\n")
	r := check("--log-level", "warn", "--http", "")
	if r.Code != cli.ExitOK || r.Err != "" {
		t.Fatalf("%+v", r)
	}
	self, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for line := range strings.Lines(r.Out) {
		got = append(got, strings.Join(strings.Fields(line), " "))
	}
	all := strings.Join(got, "\n")
	for _, want := range []string{
		"voters = 3 # " + conf + ":1", "max_staleness = 1m # " + conf + ":3",
		"proxy_read_maps = proxy:raft:a, proxy:raft:b # " + conf + ":4", "log_level = warn # command line",
		"gossip = 0.0.0.0:7951 # default", "http = # command line", "the configuration can be used by user " + self.Username,
	} {
		if !strings.Contains("\n"+all+"\n", "\n"+want+"\n") {
			t.Errorf("there is no line %q in\n%s", want, all)
		}
	}
	secret, err := os.ReadFile(filepath.Join(dir, "secret"))
	if err != nil || strings.Contains(r.Out, string(secret)) {
		t.Errorf("the secret is printed, or %v", err)
	}
	for _, made := range []string{"data", "run"} {
		if _, err := os.Stat(filepath.Join(dir, made)); err == nil {
			t.Errorf("%s was made", made)
		}
	}
	var out, errOut opstest.Log
	config := cli.Config{Stdout: &out, Stderr: &errOut, Environ: []string{"POSTRAFT_VOTERS=5", "POSTRAFT_CHECK_CONFIG=yes"}}
	if code := cli.Run(t.Context(), []string{"agent", "--check-config", "--config", conf, "--run-dir", c.RunDir, "--data-dir",
		dir, "--secret-file", filepath.Join(dir, "secret"), "--name", "n1"}, config); code != 0 {
		t.Errorf("exit %d: %s", code, errOut.String())
	}
	if !strings.Contains(out.String(), "# environment POSTRAFT_VOTERS") {
		t.Errorf("with an environment: %s", out.String())
	}
}

// TestCheckConfig_AllErrors ensures that everything that is wrong is told at once, in one line on standard error and
// line by line on standard output.
func TestCheckConfig_AllErrors(t *testing.T) {
	_, dir, conf, check := checking(t, `nosuch = 1
voters = many
bind = 192.0.2.77:7950
gossip = 0.0.0.0:7952
bootstrap_expect = 2
snapshot_dir = /nonexistent
passthrough_read = /nonexistent/s
`)
	if err := os.Chmod(filepath.Join(dir, "secret"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(filepath.Join(dir, "data"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "data", "id"), []byte("n9/1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	r := check("--proxymap-socket", filepath.Join(conf, "s"), "--tls-cert", "/nonexistent/cert", "--tls-key",
		"/nonexistent/key", "--tls-ca", "/nonexistent/ca", "--join", "host.invalid")
	for _, want := range []string{
		conf + ` line 1: unknown setting "nosuch"`, conf + " line 2: voters = many: want a number", "is accessible to other users",
		"chmod o= ", "/nonexistent/cert", "this node is named \"n1\"",
		"this host does not have the address 192.0.2.77", "gossip and http have the same port 7952",
		"cannot write to /nonexistent: no such file", "proxymap_socket " + conf,
	} {
		if !strings.Contains(r.Err, want) || !strings.Contains(r.Out, want) {
			t.Errorf("%q is not told in\n%s\n%s", want, r.Err, r.Out)
		}
	}
	for _, want := range []string{"warning: bootstrap_expect = 2", "warning: join: cannot resolve host.invalid",
		"warning: passthrough_read: stat /nonexistent/s", "error: ", "gossip = 0.0.0.0:7952"} {
		if !strings.Contains(r.Out, want) {
			t.Errorf("%q is not in\n%s", want, r.Out)
		}
	}
	if r.Code != cli.ExitConfig || strings.Contains(r.Out, "can be used") {
		t.Errorf("exit %d: %s", r.Code, r.Out)
	}
}

// TestCheckConfig_Unit ensures that the check knows what the unit allows the agent, and looks as the unit's user.
func TestCheckConfig_Unit(t *testing.T) {
	_, dir, _, check := checking(t, "")
	for _, sub := range []string{"allowed", "other"} {
		if err := os.Mkdir(filepath.Join(dir, sub), 0o777); err != nil {
			t.Fatal(err)
		}
	}
	systemctl := filepath.Join(dir, "systemctl")
	unit := func(user string) {
		t.Helper()
		text := "#!/bin/sh\ncat <<EOF\nUser=" + user + "\nProtectSystem=strict\nStateDirectory=../.." + dir + "/data\n" +
			"RuntimeDirectory=.." + dir + "/run\nReadWritePaths=-" + dir + "/allowed\nEOF\n"
		if err := os.WriteFile(systemctl, []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	path := dir + ":" + os.Getenv("PATH")
	t.Setenv("PATH", path)
	unit("")
	if r := check("--snapshot-dir", dir+"/allowed", "--mirror", "v=texthash:"+dir+"/allowed/v"); r.Code != cli.ExitOK {
		t.Errorf("allowed directories: %+v", r)
	}
	r := check("--snapshot-dir", dir+"/other", "--mirror", "v=texthash:"+dir+"/v")
	for _, want := range []string{
		"snapshot_dir: cannot write to " + dir + "/other: ",
		"ReadWritePaths=-" + dir + "/other, see",
		"mirror: cannot write to " + dir + ": ",
	} {
		if r.Code != cli.ExitConfig || !strings.Contains(r.Out, want) {
			t.Errorf("no %q in %+v", want, r)
		}
	}
	if os.Geteuid() != 0 {
		t.Skip("needs root for its second half, to become the user")
	}
	clitest.OwnRun(t) // The host may have the default directories, with another owner.
	kit.Must(t, unix.Mount("tmpfs", "/var/lib", "tmpfs", 0, "mode=755"))
	unit("nobody")
	secret, data := filepath.Join(dir, "secret"), filepath.Join(dir, "data")
	asNobody := func(args ...string) (code int, out string) {
		t.Helper()
		c := clitest.StartChild(t, nil, append([]string{"agent", "--check-config", "--name", "n1",
			"--secret-file", secret}, args...)...)
		return c.Exit(), c.Out.String()
	}
	own := []string{"--data-dir", data, "--run-dir", filepath.Join(dir, "run")}
	if code, out := asNobody(own...); code != cli.ExitConfig || !strings.Contains(out, "permission denied") {
		t.Errorf("as nobody, who may not read the secret: exit %d, %s", code, out)
	}
	if err := errors.Join(os.Chmod(dir, 0o755), os.Chown(secret, 65534, 65534), os.Mkdir(data, 0o700),
		os.WriteFile(filepath.Join(data, "id"), []byte("n1/1\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	if code, out := asNobody(own...); code != cli.ExitOK {
		t.Errorf("a directory of root's, which systemd gives to the user: exit %d, %s", code, out)
	}
	if code, out := asNobody(); code != cli.ExitOK {
		t.Errorf("the default directories: exit %d, %s", code, out)
	}
}

// TestCheckConfig_FreshHost ensures that the check succeeds as the manual shows it, as the user of the agent, before the first
// start of the service has made the directories. A directory that the service does not make is an error nevertheless.
func TestCheckConfig_FreshHost(t *testing.T) {
	clitest.OwnRun(t)
	if err := unix.Mount("tmpfs", "/var/lib", "tmpfs", 0, "mode=755"); err != nil {
		t.Fatal(err)
	}
	clitest.WriteFile(t, "/run/program", nil)
	if err := unix.Mount(os.Args[0], "/run/program", "", unix.MS_BIND, ""); err != nil { // others may not enter its directory
		t.Fatal(err)
	}
	clitest.WriteFile(t, "/run/secret", []byte(trust.NewSecret()))
	if err := os.Chown("/run/secret", 65534, -1); err != nil {
		t.Fatal(err)
	}
	check := func(args ...string) (string, error) {
		cmd := exec.Command("runuser", append([]string{"-u", "nobody", "--", "/run/program", "agent", "--check-config",
			"--secret-file", "/run/secret"}, args...)...)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	if out, err := check(); err != nil || !strings.Contains(out, "can be used by user nobody") {
		t.Errorf("default directories: %v\n%s", err, out)
	}
	const refused = "error: data_dir: user nobody cannot write"
	if out, err := check("--data-dir", "/var/lib/other"); err == nil || !strings.Contains(out, refused) {
		t.Errorf("another directory: %v\n%s", err, out)
	}
}

// TestSIGHUP_WhatChanges ensures that the log level, the approved tables and the secrets change at run time, and that
// the agent names what waits for a restart.
func TestSIGHUP_WhatChanges(t *testing.T) {
	t.Parallel()
	dir := kit.ShortDir(t)
	conf, socket := filepath.Join(dir, "postraft.cf"), filepath.Join(dir, "proxymap")
	first, second := trust.NewSecret(), trust.NewSecret()
	write := func(path, text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(filepath.Join(dir, "secret"), first)
	write(conf, "log_level = info\nproxy_read_maps = proxy:raft:a\nvoters = 5\n")
	n := clitest.StartAgentIn(t, dir, "--bootstrap-expect", "1", "--config", conf, "--proxymap-socket", socket, "--mail-version", "3.7")
	n.OK("table", "create", "a")
	n.OK("table", "create", "b")
	p := clitest.DialProxymap(t, socket)
	if got := p.Lookup("raft:b", "k"); got != "status=4 value=" {
		t.Errorf("before: %s", got)
	}
	if strings.Contains(n.Child.Out.String(), "level=DEBUG") {
		t.Error("debug lines before")
	}
	write(conf, `log_level = debug
proxy_read_maps = proxy:raft:a proxy:raft:b
voters = 3
max_staleness = 1m
log_format = json
`)
	write(filepath.Join(dir, "secret"), first+"\n"+second+"\n")
	n.Cmd.Process.Signal(syscall.SIGHUP)
	testkit.Eventually(t, "what can change has changed", func() error {
		if got := p.Lookup("raft:b", "k"); got != "status=1 value=" {
			return fmt.Errorf("lookup: %s", got)
		}
		n.OK("status") // which is told at this level only
		log := n.Child.Out.String()
		for _, want := range []string{"configuration reloaded", "changed settings require a restart",
			`settings="[log-format max-staleness voters]"`, "level=DEBUG", "keys changed", trust.Fingerprint(second)} {
			if !strings.Contains(log, want) {
				return fmt.Errorf("the log does not say %q", want)
			}
		}
		return nil
	})
	if log := n.Child.Out.String(); strings.Contains(log, first) || strings.Contains(log, second) {
		t.Error("a secret is in the log")
	}
}

// TestCheckConfig_API ensures that a certificate for the API that cannot be read is an error.
func TestCheckConfig_API(t *testing.T) {
	_, dir, _, check := checking(t, "")
	args := []string{"--api", "127.0.0.1:7953"}
	if r := check(args...); r.Code != cli.ExitOK {
		t.Errorf("without a certificate: %+v", r)
	}
	missing := filepath.Join(dir, "api.crt")
	args = append(args, "--api-cert", missing, "--api-key", missing)
	if r := check(args...); r.Code != cli.ExitConfig || !strings.Contains(r.Out, missing) {
		t.Errorf("a missing certificate: %+v", r)
	}
}

// TestCheckConfig_Certificates ensures that the operator's certificate is read, that one that has expired is an error
// and one that is about to is a warning.
func TestCheckConfig_Certificates(t *testing.T) {
	_, _, _, check := checking(t, "")
	ca := testkit.NewCA(t)
	for _, tt := range []struct {
		left    time.Duration
		code    int
		message string
	}{{365 * 24 * time.Hour, cli.ExitOK, "can be used"}, {24 * time.Hour, cli.ExitOK, "warning: the certificate in "},
		{-time.Hour, cli.ExitConfig, "expired on"}} {
		files := ca.Issue("n1", func(c *x509.Certificate) {
			c.NotBefore, c.NotAfter = time.Now().Add(-48*time.Hour), time.Now().Add(tt.left)
		})
		r := check("--tls-cert", files.Cert, "--tls-key", files.Key, "--tls-ca", files.CA)
		if r.Code != tt.code || !strings.Contains(r.Out, tt.message) {
			t.Errorf("%v left: %+v", tt.left, r)
		}
	}
}

// TestSIGHUP_PostconfFails ensures that the tables which main.cf approves stay approved if postconf(1) fails when the
// configuration is read again.
func TestSIGHUP_PostconfFails(t *testing.T) {
	dir, bin := kit.ShortDir(t), t.TempDir()
	postconf := func(script string) {
		t.Helper()
		path := filepath.Join(bin, "postconf")
		err := errors.Join(os.WriteFile(path+".new", []byte("#!/bin/sh\n"+script), 0o755), os.Rename(path+".new", path))
		if err != nil {
			t.Fatal(err)
		}
	}
	postconf(`printf '%s = %s\n' mail_version 3.7.11 smtputf8_enable yes proxy_read_maps proxy:raft:a mail_owner postfix` + "\n")
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	clitest.WriteFile(t, filepath.Join(dir, "main.cf"), nil)
	t.Setenv("MAIL_CONFIG", dir)
	if err := os.WriteFile(filepath.Join(dir, "secret"), []byte(trust.NewSecret()), 0o600); err != nil {
		t.Fatal(err)
	}
	socket := filepath.Join(dir, "proxymap")
	n := clitest.StartAgentIn(t, dir, "--bootstrap-expect", "1", "--proxymap-socket", socket)
	n.OK("table", "create", "a")
	p := clitest.DialProxymap(t, socket)
	if got := p.Lookup("raft:a", "k"); got != "status=1 value=" {
		t.Fatalf("before: %s", got)
	}
	postconf("echo 'postconf: fatal: main.cf, line 3: missing =' >&2; exit 1\n")
	n.Cmd.Process.Signal(syscall.SIGHUP)
	testkit.Eventually(t, "the configuration is read again", func() error { return n.Child.Said("configuration reloaded") })
	if got := p.Lookup("raft:a", "k"); got != "status=1 value=" {
		t.Errorf("after: %s", got)
	}
}

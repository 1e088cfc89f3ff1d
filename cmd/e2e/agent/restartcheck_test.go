package agent

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"postraft/cluster/trust"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/dict/testkit"
)

func replaceFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// TestBadConfiguration ensures that a mistake in the files of a running agent is reported before it
// can stop the next start: by --check-restart, and by the status after a reload.
func TestBadConfiguration(t *testing.T) {
	t.Parallel()
	dir := clitest.ShortDir(t)
	config := filepath.Join(dir, "postraft.cf")
	secretFile := filepath.Join(dir, "secret")
	secret := trust.NewSecret()
	replaceFile(t, config, "")
	replaceFile(t, secretFile, secret)
	node := clitest.StartAgentIn(t, dir, "--supervised", "--bootstrap-expect", "1", "--config", config)

	checkRestart := func() (code int, output string) {
		child := clitest.StartChild(t, nil, "agent", "--check-restart", strconv.Itoa(node.Cmd.Process.Pid))
		code = child.Exit()
		return code, child.Out.String()
	}
	reload := func(cause string) {
		t.Helper()
		if err := node.Cmd.Process.Signal(syscall.SIGHUP); err != nil {
			t.Fatal(err)
		}
		testkit.Eventually(t, "the status shows the result of the reload", func() error {
			status := node.OK("status")
			warns := strings.Contains(status, "WARNING: config: ")
			if warns != (cause != "") || !strings.Contains(status, cause) {
				return fmt.Errorf("want the cause %q in:\n%s", cause, status)
			}
			return nil
		})
	}

	tests := []struct {
		name   string
		config string
		secret string
		cause  string // empty if the agent would start
	}{
		{name: "unknown setting", config: "log_levle = debug\n", secret: secret, cause: "log_levle"},
		{name: "invalid value", config: "voters = many\n", secret: secret, cause: "voters = many"},
		{name: "damaged secret", secret: "short", cause: secretFile},
		{name: "missing snapshot directory", config: "snapshot_dir = " + dir + "/missing\n", secret: secret},
	}
	for _, test := range tests {
		replaceFile(t, config, test.config)
		replaceFile(t, secretFile, test.secret)
		want := cli.ExitConfig
		if test.cause == "" {
			want = cli.ExitOK
		}
		code, output := checkRestart()
		if code != want || !strings.Contains(output, test.cause) {
			t.Errorf("%s: exit %d, want %d and %q: %s", test.name, code, want, test.cause, output)
		}
		reload(test.cause)
	}
}

// TestCheckConfig_RequiredPaths ensures that the check knows which paths systemd needs to start the service.
func TestCheckConfig_RequiredPaths(t *testing.T) {
	_, dir, _, check := checking(t, "")
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	tests := []struct {
		paths string
		code  int
		want  string
	}{
		{paths: "-" + dir + "/missing", code: cli.ExitOK, want: "can be used"},
		{paths: dir, code: cli.ExitOK, want: "warning: ReadWritePaths=" + dir},
		{paths: dir + "/missing", code: cli.ExitConfig, want: "write -" + dir + "/missing"},
	}
	for _, test := range tests {
		script := fmt.Sprintf("#!/bin/sh\necho StateDirectory=../..%s/data\necho ReadWritePaths=%s\n", dir, test.paths)
		if err := os.WriteFile(filepath.Join(dir, "systemctl"), []byte(script), 0o755); err != nil {
			t.Fatal(err)
		}
		result := check()
		if result.Code != test.code || !strings.Contains(result.Out, test.want) {
			t.Errorf("ReadWritePaths=%s: want exit %d and %q: %+v", test.paths, test.code, test.want, result)
		}
	}
}

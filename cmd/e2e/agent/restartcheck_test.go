package agent

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"postraft/cluster/store"
	"postraft/cluster/trust"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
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
	dir := kit.ShortDir(t)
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

// TestStartChecks_Agree ensures that "check", --check-restart and --check-config report each fault with which the start then fails.
// As root, it runs the agent as another user.
func TestStartChecks_Agree(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	const nobody = 65534
	dir := kit.ShortDir(t)
	secret, data, run := filepath.Join(dir, "secret"), filepath.Join(dir, "data"), filepath.Join(dir, "run")
	replaceFile(t, secret, trust.NewSecret())
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	must(os.Chmod(dir, 0o755), os.Mkdir(data, 0o700), os.Mkdir(run, 0o755))

	type fault struct {
		cause         string
		apply, revert func() error
	}
	chmod := func(path string, mode os.FileMode) func() error {
		return func() error { return os.Chmod(path, mode) }
	}
	chown := func(path string, uid int) func() error {
		return func() error { return os.Chown(path, uid, uid) }
	}
	state := filepath.Join(data, store.KeyringFile)
	faults := []fault{
		{cause: "accessible to other users", apply: chmod(secret, 0o644), revert: chmod(secret, 0o600)},
		{cause: "world-writable", apply: chmod(run, 0o777), revert: chmod(run, 0o755)},
		{
			cause:  state + " is damaged",
			apply:  func() error { return os.WriteFile(state, []byte("{"), 0o644) },
			revert: func() error { return os.Remove(state) },
		},
	}
	if os.Geteuid() == 0 {
		must(chown(secret, nobody)(), chown(data, nobody)(), chown(run, nobody)())
		faults = append(faults, fault{cause: "must be able to read it", apply: chown(secret, 0), revert: chown(secret, nobody)})
	}

	node := clitest.StartAgentIn(t, dir, "--bootstrap-expect", "1")
	start := []string{"agent", "--config", os.DevNull, "--name", "n1", "--data-dir", data, "--run-dir", run, "--secret-file", secret,
		"--bind", testkit.FreePort(t), "--gossip", testkit.FreePort(t), "--http", ""}
	for _, fault := range faults {
		must(fault.apply())
		if r := node.Run("check"); r.Code == cli.ExitOK || !strings.Contains(r.Out+r.Err, fault.cause) {
			t.Errorf("check does not report %q: %+v", fault.cause, r)
		}
		for _, args := range [][]string{
			{"agent", "--check-restart", strconv.Itoa(node.Cmd.Process.Pid)},
			append(slices.Clone(start), "--check-config"),
			start,
		} {
			child := clitest.StartChild(t, nil, args...)
			if code := child.Exit(); code != cli.ExitConfig || child.Said(fault.cause) != nil {
				t.Errorf("%v: exit %d, want %q: %s", args, code, fault.cause, child.Out.String())
			}
		}
		must(fault.revert())
	}
	check := []string{"check"}
	if !kit.HasPostfix() {
		check = append(check, "--ignore", "unchecked")
	}
	if r := node.Run(check...); r.Code != cli.ExitOK {
		t.Errorf("without a fault, check gives %+v", r)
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

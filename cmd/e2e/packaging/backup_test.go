package packaging

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// The tests in this file run the manual's commands for backups. Stand-ins replace only the way to another host or container.

// shellBlocks returns the code blocks with shell commands below one heading of a page.
func shellBlocks(t *testing.T, page, heading string) []string {
	_, text, _ := strings.Cut(string(clitest.ReadFile(t, filepath.Join(moduleRoot, page))), "## "+heading+"\n")
	text, _, _ = strings.Cut(text, "\n## ")
	var blocks []string
	for _, rest := range strings.Split(text, "```sh\n")[1:] {
		block, _, _ := strings.Cut(rest, "```")
		blocks = append(blocks, block)
	}
	if len(blocks) != 2 {
		t.Fatalf("%s has %d blocks below %q, want 2", page, len(blocks), heading)
	}
	return blocks
}

// runShell runs a script in a directory. A nil user is that of the test.
func runShell(t *testing.T, dir string, user *syscall.Credential, script string) {
	t.Helper()
	shell := exec.Command("sh", "-ec", script)
	shell.Dir = dir
	shell.SysProcAttr = &syscall.SysProcAttr{Credential: user}
	if output, err := shell.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", script, err, output)
	}
}

// TestManual_OffSiteCopy ensures that a member of the named group can copy the snapshots of an agent that is not in that group.
func TestManual_OffSiteCopy(t *testing.T) {
	if _, err := exec.LookPath("rsync"); err != nil || os.Geteuid() != 0 {
		t.Skip("needs root and rsync")
	}
	t.Parallel()
	const agentUser, backupUser, backupGroup = 12345, 12346, 12347
	n := clitest.StartAgent(t)
	n.RunIn("info@example.com ann@example.org\n", "table", "import", "virtual", "-")
	n.End(syscall.SIGTERM)
	dir := kit.ShortDir(t)
	runShell(t, dir, nil, fmt.Sprintf(`chmod 755 .; chown -R %d:%[1]d %s; install -d -o %[1]d -g %[1]d -m 700 snapshots
		install -d -o %[3]d copies; printf '#!/bin/sh\nshift; exec sh -c "$*"\n' >ssh; chmod 755 ssh
		echo "snapshot_dir = $PWD/snapshots" >postraft.cf; chmod 644 postraft.cf`, agentUser, n.Dir, backupUser))

	local := strings.NewReplacer(
		"/var/backups/postraft", filepath.Join(dir, "snapshots"),
		"/srv/backups", filepath.Join(dir, "copies"),
		"/etc/postraft", dir,
		" backup", fmt.Sprint(" ", backupGroup),
		"systemctl restart postraft", "true",
	)
	blocks := shellBlocks(t, "ops/docs/backup.md", "Copy the files off the host")
	runShell(t, dir, nil, local.Replace(blocks[0]))
	n.Args = append(n.Args, "--config", filepath.Join(dir, "postraft.cf"))
	n.Start()
	testkit.Eventually(t, "a snapshot is shared", func() error {
		return exec.Command("sh", "-c", `find "$0" -name '*.snapshot' -perm 640 | grep .`, dir).Run()
	})

	job := &syscall.Credential{Uid: backupUser, Gid: backupUser, Groups: []uint32{backupGroup}}
	runShell(t, dir, job, "export RSYNC_RSH=$PWD/ssh\n"+local.Replace(blocks[1]))
	copies, _ := filepath.Glob(filepath.Join(dir, "copies", "*"))
	if len(copies) != 1 {
		t.Fatalf("the copies are %v", copies)
	}
	clitest.Has(t, n.OK("snapshot", "inspect", copies[0]), "\nvirtual ")
}

// TestManual_ContainerBackup ensures that a backup through standard output restores a table through standard input.
func TestManual_ContainerBackup(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	n.RunIn("info@example.com ann@example.org\n", "table", "import", "virtual", "-")
	program, err := os.Executable()
	kit.Must(t, err)
	inContainer := strings.NewReplacer("docker compose exec -T postraft postraft", program+" --run-dir "+n.RunDir)
	blocks := shellBlocks(t, "ops/docs/containers.md", "Back up and restore")

	dir := t.TempDir()
	runShell(t, dir, nil, inContainer.Replace(blocks[0]))
	n.OK("table", "drop", "virtual")
	runShell(t, dir, nil, "mv tables-*.snapshot tables.snapshot\n"+inContainer.Replace(blocks[1]))
	n.Finds("virtual", "info@example.com", "ann@example.org")
}

package setup

import (
	"context"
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

// TestAgentHelp_Example ensures that the example in the help of the agent forms a cluster of three. Only its ports are replaced.
func TestAgentHelp_Example(t *testing.T) {
	t.Parallel()
	dir := kit.MemoryDir(t)
	program, err := os.Executable()
	kit.Must(t, err)
	kit.Must(t, os.Symlink(program, filepath.Join(dir, "postraft")))
	for i := 1; i <= 3; i++ {
		clitest.WriteFile(t, filepath.Join(dir, fmt.Sprint("bind", i)), []byte(testkit.FreePort(t)))
		clitest.WriteFile(t, filepath.Join(dir, fmt.Sprint("gossip", i)), []byte(testkit.FreePort(t)))
	}

	_, example, _ := strings.Cut(clitest.NewCLI(t, dir).OK("agent", "--help"), "\nExamples:\n")
	example, _, _ = strings.Cut(example, "\n\n")
	withFreePorts := strings.NewReplacer(
		"127.0.0.1:79${i}0", "$(cat bind$i)",
		"127.0.0.1:79${i}1", "$(cat gossip$i)",
		"127.0.0.1:7911", "$(cat gossip1)",
	)
	const stopAgents = "\njobs -p >pids; kill $(cat pids); wait"

	ctx, cancel := context.WithTimeout(t.Context(), testkit.LongPatience)
	defer cancel()
	shell := exec.CommandContext(ctx, "sh", "-c", withFreePorts.Replace(example)+stopAgents)
	shell.Dir = dir
	shell.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"))
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	shell.Cancel = func() error { return syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) }
	out, err := shell.CombinedOutput()
	if err != nil || strings.Count(string(out), " voter ") != 3 {
		t.Errorf("the example has printed %q: %v", out, err)
	}
}

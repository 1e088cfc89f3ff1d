package cluster

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"postraft/cluster/store"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestDamage_ReadErrorEnds ensures that a single agent whose log is unreadable says what to do, and starts by itself when the error ends.
func TestDamage_ReadErrorEnds(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	n := clitest.StartAgent(t)
	n.RunIn("k 1\n", "table", "import", "t", "-")
	n.End(syscall.SIGTERM)

	logDir := filepath.Join(n.Path("data"), store.LogDir)
	segment := filepath.Join(logDir, testkit.ListFiles(t, logDir)[0])
	kit.Must(t, os.Rename(segment, n.Path("intact")))
	kit.Must(t, os.Symlink("/proc/self/mem", segment)) // Reading the start of that file fails with EIO.
	n.Start()
	testkit.Eventually(t, "the advice", func() error { return n.Said("postraft snapshot save --data-dir") })

	kit.Must(t, os.Rename(n.Path("intact"), segment))
	n.AwaitReady(1)
	n.Finds("t", "k", "1")
}

package agent

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/dict/base/testkit"
)

// TestSettings_Mistakes ensures that a file with a repeated setting, a comment or quotes still works, and that the check and the status name
// each of those lines until it is corrected.
func TestSettings_Mistakes(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "postraft.cf")
	clitest.WriteFile(t, file, []byte(`log_level = warn
log_level = info
data_dir = /overridden  # on the big disk
proxy_read_maps = "proxy:raft:virtual"
proxy_write_maps = proxy:raft:a#b
`))
	want := []string{
		"line 2: log_level overrides line 1",
		"line 3: the text from # onward is part of the value of data_dir",
		"line 4: the pair of quotes is part of the value of proxy_read_maps",
	}
	n := clitest.StartAgent(t, "--config", file)
	checked := n.Run("agent", "--check-config", "--config", file)
	for _, report := range []string{n.OK("status"), checked.Out + checked.Err} {
		clitest.Has(t, report, want...)
		if strings.Contains(report, "line 5") {
			t.Errorf("a # within a word is taken for a comment:\n%s", report)
		}
	}

	clitest.WriteFile(t, file, []byte("log_level = info\n"))
	n.Signal(syscall.SIGHUP)
	testkit.Eventually(t, "the end of the warnings", func() error {
		if status := n.OK("status"); strings.Contains(status, file) {
			return fmt.Errorf("the status is:\n%s", status)
		}
		return nil
	})
}

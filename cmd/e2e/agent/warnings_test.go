package agent

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestWarnings_OfTasks ensures that backups, mirrors and watched files that fail are told in the status, on /readyz and in the
// metrics, do not make the node unready, and are forgotten once they work.
func TestWarnings_OfTasks(t *testing.T) {
	t.Parallel()
	dir, address := kit.ShortDir(t), testkit.FreePort(t)
	backups, mirrors, source := filepath.Join(dir, "backups"), filepath.Join(dir, "mirrors"), filepath.Join(dir, "source")
	n := clitest.StartAgent(t, "--http", address, "--snapshot-dir", backups, "--snapshot-every", "1s",
		"--mirror", "t=texthash:"+mirrors+"/t", "--watch-file", "watched="+source)
	awaitStart(t, n.Child)
	n.OK("table", "create", "t")
	warnings := []string{
		"snapshot_dir: cannot save snapshots in " + backups + ", since 2",
		"mirror: texthash:" + mirrors + "/t is out of sync with table t, since 2",
		"watch_file: cannot import " + source + " into table watched, since 2",
	}
	testkit.Eventually(t, "all three are told", func() error {
		status, ready, metrics := n.OK("status"), clitest.Fetch(t, "http://"+address+"/readyz"), clitest.Fetch(t, "http://"+address+"/metrics")
		for _, w := range warnings {
			setting, _, _ := strings.Cut(w, ":")
			if !strings.Contains(status, "WARNING: "+w) || !strings.HasPrefix(ready, "ready\n") ||
				!strings.Contains(ready, "\nwarning: "+w) ||
				!strings.Contains(metrics, "postraft_tasks_failing{setting=\""+setting+"\"} 1\n") {
				return fmt.Errorf("no %q in\n%s\n%s", w, status, ready)
			}
		}
		if strings.Count(status, "no such file or directory; ") != 3 {
			return fmt.Errorf("it is not said why, and what to do:\n%s", status)
		}
		return nil
	})
	for _, made := range []string{backups, mirrors} {
		if err := os.Mkdir(made, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(source, []byte("a 1\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	// The node may still advise a reload of Postfix for the new mirror, which is no failure of a task.
	testkit.Eventually(t, "all three are forgotten", func() error {
		status := n.OK("status")
		ready := clitest.Fetch(t, "http://"+address+"/readyz")
		metrics := clitest.Fetch(t, "http://"+address+"/metrics")
		for _, w := range warnings {
			setting, _, _ := strings.Cut(w, ":")
			if strings.Contains(status, "WARNING: "+setting) || strings.Contains(ready, "\nwarning: "+setting) ||
				!strings.Contains(metrics, "postraft_tasks_failing{setting=\""+setting+"\"} 0\n") {
				return fmt.Errorf("%s is still reported in the metrics, or in\n%s\n%s", setting, status, ready)
			}
		}
		for line := range strings.Lines(strings.ToLower(status + ready)) {
			if strings.HasPrefix(line, "warning: ") && !strings.Contains(line, "run: postfix reload") {
				return fmt.Errorf("unexpected %s", line)
			}
		}
		return nil
	})
}

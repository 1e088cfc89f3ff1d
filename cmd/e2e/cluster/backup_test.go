package cluster

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/dict/base/testkit"
)

// TestBackups_OnEveryNode ensures that followers save automatic snapshots too and show their age, and that a mirror
// logs no failure while its node starts.
func TestBackups_OnEveryNode(t *testing.T) {
	t.Parallel()
	relays := clitest.NewRelays(t, 3, "secret")
	dirs := map[string]string{}
	for _, relay := range relays {
		dirs[relay.Name] = t.TempDir()
		relay.Args = append(relay.Args, "--snapshot-dir", dirs[relay.Name], "--snapshot-every", "1s")
		relay.Start()
	}
	for _, relay := range relays {
		relay.WaitFor(relay.Name+" is ready", func(status map[string]any) bool {
			return status["ready"] == true && status["leader"] != ""
		})
	}
	relays[0].RunIn("k v\n", "table", "import", "saved", "-")

	for _, relay := range relays {
		testkit.Eventually(t, relay.Name+" has saved the table", func() error {
			files, _ := filepath.Glob(filepath.Join(dirs[relay.Name], "*.snapshot"))
			if len(files) == 0 || !strings.Contains(relay.OK("snapshot", "inspect", files[len(files)-1]), "\nsaved ") {
				return fmt.Errorf("it has %v", files)
			}
			return nil
		})
		// The agent counts a file only once its directory is synced, which is after the file has appeared.
		testkit.Eventually(t, relay.Name+" shows the age of the file", func() error {
			status := relay.OK("status")
			if !strings.Contains(status, "the newest in "+dirs[relay.Name]+" is ") {
				return fmt.Errorf("its status is:\n%s", status)
			}
			return nil
		})
	}

	restarted := relays[2]
	restarted.End(syscall.SIGTERM)
	restarted.Args = append(restarted.Args, "--log-level", "info", "--mirror", "saved=texthash:"+filepath.Join(t.TempDir(), "saved"))
	restarted.Start()
	restarted.WaitFor("the mirror is written", func(status map[string]any) bool {
		return strings.Contains(fmt.Sprint(status["mirrors"]), "current:true")
	})
	if restarted.Said("task failed") == nil {
		t.Error("an ordinary start logs a failure")
	}
}

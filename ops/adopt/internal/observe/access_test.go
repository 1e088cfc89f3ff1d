package observe_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
)

// TestHost_AccessWarning ensures that a configuration which only root can read is reported, and that the advice helps.
func TestHost_AccessWarning(t *testing.T) {
	const agentID = 4711
	host := adopttest.HostWithAgentUser(t, agentID)
	host.Files = map[string][]byte{}
	for _, name := range []string{"main.cf", "master.cf"} {
		path := host.Settings.Path(name)
		host.Files[path] = []byte{}
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Chmod(host.Settings.Dir(), 0o750); err != nil {
		t.Fatal(err)
	}

	warning := host.AccessWarning(t.Context())
	_, advice, hasAdvice := strings.Cut(warning, "run: ")
	if !hasAdvice || !strings.Contains(warning, "cannot read main.cf and master.cf") {
		t.Fatalf("the warning is %q", warning)
	}
	// The advice also covers the directories above the test's own, which are not the test's to change.
	for command := range strings.SplitSeq(advice, " && ") {
		if !strings.Contains(command, host.Settings.Dir()) {
			t.Skip("other users cannot reach the temporary directory")
		}
	}
	if output, err := exec.CommandContext(t.Context(), "sh", "-c", advice).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", advice, err, output)
	}
	if warning := host.AccessWarning(t.Context()); warning != "" {
		t.Errorf("after the advice: %s", warning)
	}
}

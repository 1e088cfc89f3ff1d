package rollout

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// TestMaster_LateOutput ensures that the exit code of postfix(1) counts, even if the end of its output is not seen in time.
func TestMaster_LateOutput(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	master := Master{QueueDir: dir}
	const script = "#!/bin/sh\nwhile echo >&2; do sleep 0.1; done &\n"
	err := errors.Join(
		os.WriteFile(filepath.Join(dir, "postfix"), []byte(script), 0o755),
		os.Mkdir(filepath.Dir(master.pidFile()), 0o755),
		os.WriteFile(master.pidFile(), nil, 0o644),
	)
	if err != nil {
		t.Fatal(err)
	}
	if isRunning, err := master.IsRunning(t.Context()); !isRunning || err != nil {
		t.Errorf("got %v, %v", isRunning, err)
	}
}

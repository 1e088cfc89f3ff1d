package rollout

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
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

// TestMaster_DrainListsProcessesFirst ensures that Drain does not wait for a process that starts after its reload, because nothing ends that.
func TestMaster_DrainListsProcessesFirst(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	master := Master{QueueDir: dir}
	daemon := exec.Command("cat")
	input, err := daemon.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}

	// At first, master.pid names a process without children. The reload replaces that with the parent of the daemon.
	script := fmt.Sprintf("#!/bin/sh\necho %d >'%s'\n", os.Getpid(), master.pidFile())
	err = errors.Join(
		os.WriteFile(filepath.Join(dir, "postfix"), []byte(script), 0o755),
		os.Mkdir(filepath.Dir(master.pidFile()), 0o755),
		daemon.Start(),
	)
	if err != nil {
		t.Fatal(err)
	}
	defer daemon.Wait()
	defer input.Close()
	if err := os.WriteFile(master.pidFile(), fmt.Append(nil, daemon.Process.Pid), 0o644); err != nil {
		t.Fatal(err)
	}

	if err := master.Drain(t.Context(), 0); err != nil {
		t.Error(err)
	}
}

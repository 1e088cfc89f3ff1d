package master

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// dropDACOverride takes that capability from the calling goroutine, as an SELinux policy can. Its thread ends with the goroutine.
func dropDACOverride(t *testing.T) {
	runtime.LockOSThread()
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var sets [2]unix.CapUserData
	if err := unix.Capget(&header, &sets[0]); err != nil {
		t.Fatal(err)
	}
	sets[0].Effective &^= 1 << unix.CAP_DAC_OVERRIDE
	sets[0].Permitted &^= 1 << unix.CAP_DAC_OVERRIDE
	if err := unix.Capset(&header, &sets[0]); err != nil {
		t.Fatal(err)
	}
}

// TestBeginOutage_WithoutDACOverride ensures that root records a standby in the agent's run directory without that capability, that
// the next front end keeps its start, and that the process is root afterwards.
func TestBeginOutage_WithoutDACOverride(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	rootsDir := t.TempDir()
	runDir := filepath.Join(rootsDir, "run")
	agent := must(LookupAccount("nobody"))
	err := errors.Join(os.Chmod(filepath.Dir(rootsDir), 0o755), os.Chmod(rootsDir, 0o755), os.Mkdir(runDir, 0o755),
		os.Chown(runDir, agent.UID, agent.GID))
	if err != nil {
		t.Fatal(err)
	}

	t.Run("confined", func(t *testing.T) {
		dropDACOverride(t)
		if err := os.WriteFile(filepath.Join(runDir, "probe"), nil, 0o600); !errors.Is(err, fs.ErrPermission) {
			t.Fatalf("root can still write to the run directory: %v", err)
		}
		first, err := BeginOutage(runDir)
		if err != nil {
			t.Fatal(err)
		}
		first.Close()
		second, err := BeginOutage(runDir)
		if err != nil {
			t.Fatal(err)
		}
		defer second.Close()
		second.Problem = "no copy"
		if err := second.Save(); err != nil {
			t.Fatal(err)
		}
		if got, ok := ReadOutage(runDir); !ok || got.Problem != "no copy" || !got.Since.Equal(first.Since) {
			t.Errorf("the record is %+v, %v", got, ok)
		}
		if err := os.WriteFile(filepath.Join(rootsDir, "probe"), nil, 0o600); err != nil {
			t.Errorf("the process has not become root again: %v", err)
		}
	})
}

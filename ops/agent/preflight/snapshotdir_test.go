package preflight

import (
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"testing"

	"postraft/ops/agent/config"
)

// TestCanWrite ensures that root judges a directory by the rights of the user who owns the data directory, and not by its own.
func TestCanWrite(t *testing.T) {
	nobody, err := user.Lookup("nobody")
	if err != nil || os.Geteuid() != 0 {
		t.Skip("needs root, and the user nobody")
	}
	uid, _ := strconv.Atoi(nobody.Uid)
	fixed := &config.Fixed{}
	fixed.Node.DataDir = t.TempDir()
	snapshots := t.TempDir()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	want := func(situation string, want bool) {
		t.Helper()
		if got := CanWrite(t.Context(), fixed, snapshots); got != want {
			t.Errorf("%s: got %v, want %v", situation, got, want)
		}
	}
	must(os.Chmod(filepath.Dir(snapshots), 0o755))
	must(os.Chmod(snapshots, 0o755))

	want("the agent runs as root", true)
	must(os.Chown(fixed.Node.DataDir, uid, -1))
	want("the directory belongs to root", false)
	must(os.Chown(snapshots, uid, -1))
	want("the directory belongs to the agent", true)
	must(os.Remove(snapshots))
	want("the directory is missing", false)
}

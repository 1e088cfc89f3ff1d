package owner

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestMakeRunDir ensures that a directory in which others could replace the sockets is refused.
func TestMakeRunDir(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o077))
	dir := filepath.Join(t.TempDir(), "run")
	if err := MakeRunDir(dir); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o755 {
		t.Errorf("mode %v %v", info.Mode(), err)
	}
	os.Chmod(dir, 0o777)
	if err := MakeRunDir(dir); err == nil || !strings.Contains(err.Error(), "chmod o-w") {
		t.Errorf("everybody may write: %v", err)
	}
	os.Chmod(dir, 0o755)
	if err := os.Chown(dir, 54321, -1); errors.Is(err, os.ErrPermission) {
		t.Skip("only root can give a directory away")
	}
	if err := MakeRunDir(dir); err == nil || !strings.Contains(err.Error(), "belongs to user 54321") ||
		!strings.Contains(err.Error(), "runuser -u") {
		t.Errorf("another user's: %v", err)
	}
}

package testkit

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"
)

// TestReservePort_FileOfOtherUser ensures that the files which root's tests have left do not keep other users from these ports.
// Root may write to any file, so the test can fail only for another user, as in "make test-user".
func TestReservePort_FileOfOtherUser(t *testing.T) {
	port := FreePorts(t, 1)
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, strconv.Itoa(port)), nil, 0o444); err != nil {
		t.Fatal(err)
	}
	if !reservePort(t, dir, port) {
		t.Error("a port with a read-only file cannot be reserved")
	}
	if reservePort(t, dir, port) {
		t.Error("the port was reserved twice")
	}
}

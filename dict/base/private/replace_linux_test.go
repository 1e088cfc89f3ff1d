package private_test

import (
	"errors"
	"syscall"
	"testing"

	"postraft/dict/base/private"
)

// TestSyncDir_CallsFsync ensures that SyncDir returns the result of fsync(2), which /proc does not support.
func TestSyncDir_CallsFsync(t *testing.T) {
	if err := private.SyncDir("/proc"); !errors.Is(err, syscall.EINVAL) {
		t.Errorf("got %v, want %v", err, syscall.EINVAL)
	}
}

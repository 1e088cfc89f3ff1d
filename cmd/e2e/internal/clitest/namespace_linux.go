package clitest

import (
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// OwnRun gives the test, and the processes that it starts, an empty /run that nobody else sees. It can mount more.
func OwnRun(t *testing.T) {
	t.Helper()
	runtime.LockOSThread() // never unlocked: the thread ends with the test, and what is mounted here with the thread
	if err := unix.Unshare(unix.CLONE_FS | unix.CLONE_NEWNS); err != nil {
		t.Skipf("this user may not make namespaces: %v", err)
	}
	if err := unix.Mount("", "/", "", unix.MS_PRIVATE|unix.MS_REC, ""); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount("tmpfs", "/run", "tmpfs", 0, "mode=755"); err != nil {
		t.Fatal(err)
	}
}

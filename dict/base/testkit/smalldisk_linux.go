package testkit

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// SmallDisk returns the root directory of a new file system that has size bytes. It is mounted nowhere, and vanishes with the test.
// The path also works in child processes. The test is skipped if this user may not create file systems.
func SmallDisk(t testing.TB, size int) string {
	t.Helper()
	config, err := unix.Fsopen("tmpfs", unix.FSOPEN_CLOEXEC)
	if err != nil {
		t.Skipf("this user may not make file systems: %v", err)
	}
	defer unix.Close(config)
	if err := errors.Join(unix.FsconfigSetString(config, "size", fmt.Sprint(size)), unix.FsconfigCreate(config)); err != nil {
		t.Fatal(err)
	}
	root, err := unix.Fsmount(config, unix.FSMOUNT_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { unix.Close(root) })
	return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), root)
}

// FillDisk uses up the free space of a SmallDisk with a new file at path.
func FillDisk(t testing.TB, path string) {
	t.Helper()
	file, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	var disk unix.Statfs_t
	if err := unix.Fstatfs(int(file.Fd()), &disk); err != nil {
		t.Fatal(err)
	}
	if _, err := file.Write(make([]byte, int(disk.Bavail)*int(disk.Bsize)+1)); !errors.Is(err, unix.ENOSPC) {
		t.Fatalf("fill the disk: %v", err)
	}
}

package fsutil

import (
	"path/filepath"
	"runtime"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// forbidChown makes chown fail in the calling thread, as SystemCallFilter=~@privileged does in postraft.service.
func forbidChown() error {
	instructions := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // Load the number of the system call.
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_FCHOWNAT, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM)},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(instructions)), Filter: &instructions[0]}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	_, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return errno
	}
	return nil
}

// TestListenUnixInPlace_WithoutChown ensures that a socket that keeps its group opens under the filter of the systemd unit.
func TestListenUnixInPlace_WithoutChown(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	runtime.LockOSThread() // The thread is never unlocked, so it ends with this test, and so does its filter.
	if err := forbidChown(); err != nil {
		t.Fatal(err)
	}
	if _, err := ListenUnixInPlace(path, 0o660, unix.Getgid()); err == nil {
		t.Fatal("the filter does not stop chown")
	}

	listener, err := ListenUnixInPlace(path, 0o660, -1)
	if err != nil {
		t.Fatal(err)
	}
	listener.Close()
}

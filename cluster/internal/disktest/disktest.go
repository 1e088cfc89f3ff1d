// Package disktest lets tests make a file unreadable, without root and without a hook in the code that reads it.
package disktest

import (
	"errors"
	"os"
	"runtime"
	"testing"
)

// failingFile is the memory of the process that opens it. Nothing is mapped at its start, so the kernel fails reads there with EIO.
const failingFile = "/proc/self/mem"

// FailReads replaces a file with one whose reads fail with EIO, as on a bad sector. The returned function ends the fault, and fails the
// test if the file has been moved or replaced meanwhile.
func FailReads(t testing.TB, path string) (end func()) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("read errors can be simulated only on Linux")
	}
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.Remove(path), os.Symlink(failingFile, path)); err != nil {
		t.Fatal(err)
	}
	return func() {
		t.Helper()
		if _, err := os.Readlink(path); err != nil {
			t.Fatalf("the unreadable file is gone: %v", err)
		}
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

package store

import (
	"os"
	"syscall"
	"testing"
)

// TestLog_WritesAgainAfterFailedSync ensures that a failure of fsync(2) repeats the write too. Linux may discard the data after such a
// failure, so that a second fsync succeeds without storing it. Here the log's file is replaced by /dev/null until the first failure.
func TestLog_WritesAgainAfterFailedSync(t *testing.T) {
	s := openSmall(t, t.TempDir(), nil)
	mustStore(t, s, 1, 1)
	tail := s.Log.tail()
	redirectTo := func(path string) {
		file, err := os.OpenFile(path, os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		if err := syscall.Dup3(int(file.Fd()), int(tail.Fd()), syscall.O_CLOEXEC); err != nil {
			t.Fatal(err)
		}
	}

	redirectTo(os.DevNull)
	s.Log.opts.LogFault = func() error { // The log calls this before each attempt.
		if s.Disk.Health().Failing != nil {
			redirectTo(tail.Name())
		}
		return nil
	}
	mustStore(t, s, 2, 2)
	mustHave(t, s, 1, 2)
}

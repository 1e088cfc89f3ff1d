package store

import (
	"errors"
	"os"
	"syscall"
	"testing"

	"postraft/dict/base/testkit"
)

// TestLog_SyncsBeforeItAcknowledges ensures that an entry does not count as stored until fsync(2) has succeeded. The chaos tests show that
// with a power cut, but they need root. Here the log's file is replaced by /dev/null, on which writes succeed and fsync fails.
func TestLog_SyncsBeforeItAcknowledges(t *testing.T) {
	s := openSmall(t, t.TempDir(), nil)
	mustStore(t, s, 1, 1)
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer null.Close()
	if err := syscall.Dup3(int(null.Fd()), int(s.Log.tail().Fd()), syscall.O_CLOEXEC); err != nil {
		t.Fatal(err)
	}

	storedCh := make(chan error, 1)
	go func() { storedCh <- s.Log.StoreLog(entry(2)) }()
	testkit.Eventually(t, "the write ends or is retried", func() error {
		if len(storedCh) == 0 && s.Disk.Health().Failing == nil {
			return errors.New("the first attempt is under way")
		}
		return nil
	})
	s.Interrupt()
	if err := <-storedCh; err == nil {
		t.Error("the entry was acknowledged without a successful fsync")
	}
}

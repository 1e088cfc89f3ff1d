package diskread

import (
	"errors"
	"io/fs"
	"syscall"
	"testing"
	"testing/synctest"
)

// TestRetry_DamagedMetadata ensures that a file with a damaged inode counts as unreadable, like one with a bad sector.
func TestRetry_DamagedMetadata(t *testing.T) {
	for _, cause := range []error{syscall.EBADMSG, syscall.EUCLEAN} {
		synctest.Test(t, func(t *testing.T) {
			read := func(path string) ([]byte, error) {
				return nil, &fs.PathError{Op: "open", Path: path, Err: cause}
			}
			if _, err := Retry(read, "file"); !errors.Is(err, ErrUnreadable) {
				t.Errorf("got %v, want ErrUnreadable", err)
			}
		})
	}
}

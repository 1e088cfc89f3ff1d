package diskread

import (
	"bytes"
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
)

// TestRetry ensures that only an EIO which persists counts as damage.
func TestRetry(t *testing.T) {
	for name, test := range map[string]struct {
		cause    error
		failures int
		want     error
	}{
		"brief fault": {cause: syscall.EIO, failures: 2, want: nil},
		"bad sector":  {cause: syscall.EIO, failures: 100, want: ErrDamaged},
		"permission":  {cause: syscall.EACCES, failures: 1, want: syscall.EACCES},
	} {
		synctest.Test(t, func(t *testing.T) {
			calls := 0
			read := func(string) (string, error) {
				calls++
				if calls <= test.failures {
					return "", test.cause
				}
				return "content", nil
			}
			content, err := Retry(read, "file")
			if !errors.Is(err, test.want) || err == nil && content != "content" {
				t.Errorf("%s: got %q, %v; want %v", name, content, err, test.want)
			}
		})
	}
}

// A badDisk has a file of ones. Reads fail if they overlap the bytes from badStart to badEnd.
type badDisk struct {
	badStart, badEnd int64
	failures         int
}

func (d *badDisk) ReadAt(p []byte, offset int64) (int, error) {
	copy(p, bytes.Repeat([]byte{1}, len(p)))
	if offset < d.badEnd && offset+int64(len(p)) > d.badStart {
		d.failures++
		return 0, syscall.EIO
	}
	return len(p), nil
}

// TestReadGoodPages ensures that a bad sector costs only its own page, and that a dead disk is not asked for every page.
func TestReadGoodPages(t *testing.T) {
	const size = 200*pageSize + 10
	want := bytes.Repeat([]byte{1}, size)
	clear(want[pageSize : 2*pageSize])
	if got := readGoodPages(&badDisk{badStart: pageSize + 512, badEnd: pageSize + 1024}, size); !bytes.Equal(got, want) {
		t.Errorf("%d bytes are lost, want the second page", bytes.Count(got, []byte{0}))
	}

	dead := &badDisk{badEnd: size}
	readGoodPages(dead, size)
	if dead.failures != maxBadPages {
		t.Errorf("%d reads have failed, want %d", dead.failures, maxBadPages)
	}
}

// Package diskread reads the files of a data directory, and decides when a read error means that a file is damaged.
//
// A bad sector fails with EIO, and so does a flipped bit on a file system with checksums, such as btrfs. A brief fault of a cable or a
// storage network causes the same error. So a read is repeated a few times, and only an error that persists counts as damage. Such an
// error may still end later, so callers never delete an unreadable file.
//
// ext4 and XFS report damaged metadata, such as an inode, with EBADMSG or EUCLEAN. This package treats both like EIO.
//
// Only the read itself can make this decision. Further up, these errors may just as well come from a write.
package diskread

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"
)

const (
	attempts   = 4
	retryPause = 200 * time.Millisecond
)

// ErrDamaged says that a file does not yield what was written to it. Package store exports it, and also uses it for wrong content.
var ErrDamaged = errors.New("damaged")

// ErrUnreadable is the ErrDamaged of a file that has failed with an I/O error in every attempt. It also wraps EIO.
var ErrUnreadable = fmt.Errorf("%w: reading it keeps failing: %w", ErrDamaged, syscall.EIO)

// IsIOError reports whether an error comes from a failing disk or a damaged file system.
func IsIOError(err error) bool {
	return errors.Is(err, syscall.EIO) || isDamagedMetadata(err)
}

// Retry calls read, which is a function such as os.ReadFile, until it no longer fails with an I/O error. If that persists, the result wraps
// ErrUnreadable. Any other error is returned at once.
func Retry[T any](read func(path string) (T, error), path string) (T, error) {
	for attempt := 1; ; attempt++ {
		result, err := read(path)
		if !IsIOError(err) {
			return result, err
		}
		if attempt == attempts {
			return result, unreadableError(path, err)
		}
		time.Sleep(retryPause)
	}
}

func unreadableError(path string, cause error) error {
	if isDamagedMetadata(cause) {
		return fmt.Errorf("%s is %w (the file system reports damaged metadata, and needs fsck)", path, ErrUnreadable)
	}
	return fmt.Errorf("%s is %w", path, ErrUnreadable)
}

// A File is open for reading. Its reads behave as described for Retry.
type File struct {
	file *os.File
}

// Open opens a file. The caller must call Close.
func Open(path string) (*File, error) {
	file, err := Retry(os.Open, path)
	if err != nil {
		return nil, err
	}
	return &File{file: file}, nil
}

// Read implements io.Reader.
func (f *File) Read(p []byte) (int, error) {
	return Retry(func(string) (int, error) { return f.file.Read(p) }, f.Name())
}

// ReadAt implements io.ReaderAt.
func (f *File) ReadAt(p []byte, offset int64) (int, error) {
	return Retry(func(string) (int, error) { return f.file.ReadAt(p, offset) }, f.Name())
}

// Name returns the path of the file.
func (f *File) Name() string { return f.file.Name() }

// Stat describes the file.
func (f *File) Stat() (os.FileInfo, error) { return f.file.Stat() }

// Close closes the file.
func (f *File) Close() error { return f.file.Close() }

// One bad sector fails every large read that includes it, although the rest of the file is intact. Remains reads around such
// sectors, as ddrescue(1) does.

// Package fsutil has the file system helpers that several of the agent's components share.
package fsutil

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"

	"postraft/ops/api"
)

// CheckWritable returns an error of the kind api.Config if this process cannot create files in dir.
func CheckWritable(dir string) error {
	err := unix.Access(dir, unix.W_OK|unix.X_OK)
	if errors.Is(err, unix.EROFS) {
		return ReadOnlyError(dir)
	}
	if err != nil {
		return api.Errorf(api.Config, "cannot write to %s: %v", dir, err).
			Advise("create the directory, and make the agent's user its owner")
	}
	return nil
}

// ReadOnlyError returns the error for a directory on a read-only file system. The usual cause is the
// sandbox of the agent's systemd unit.
func ReadOnlyError(dir string) error {
	return api.Errorf(api.Config, "cannot write to %s: it is read-only for the agent", dir).
		Advise("its systemd unit needs ReadWritePaths=-%s, see DIRECTORIES UNDER SYSTEMD in postraft.cf(5)", dir)
}

// Unchanged reports whether two results of os.Stat describe the same file with the same size and
// modification time. Nil stands for a file that does not exist.
func Unchanged(before, after fs.FileInfo) bool {
	if before == nil || after == nil {
		return before == nil && after == nil
	}
	return os.SameFile(before, after) && before.Size() == after.Size() && before.ModTime().Equal(after.ModTime())
}

// IsMissing reports whether a file certainly does not exist. It is false for one that this process may not see.
func IsMissing(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// Remove removes a file, if it exists.
func Remove(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// IsSameFile reports whether two paths lead to the same existing file.
func IsSameFile(pathA, pathB string) bool {
	a, errA := os.Stat(pathA)
	b, errB := os.Stat(pathB)
	return errA == nil && errB == nil && os.SameFile(a, b)
}

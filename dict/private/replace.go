package private

import (
	"errors"
	"os"
	"path/filepath"
)

// WriteFile replaces a small file atomically. When it returns, the new content is synced to disk.
func WriteFile(path string, content []byte) error {
	if old, err := os.ReadFile(path); err == nil && string(old) == string(content) {
		return nil
	}
	return ReplaceFile(path, path+".tmp", func(f *os.File) error {
		_, err := f.Write(content)
		return err
	})
}

// ReplaceFile replaces a file atomically with what write writes. temp is the path of a temporary file in the same directory.
// Only its owner has access to the new file, unless write changes the mode.
func ReplaceFile(path, temp string, write func(f *os.File) error) error {
	f, err := os.OpenFile(temp, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	if err = write(f); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(temp, path)
	}
	if err != nil {
		os.Remove(temp)
		return err
	}
	return SyncDir(filepath.Dir(path))
}

// SyncDir syncs a directory, so that new and renamed files in it survive a crash.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

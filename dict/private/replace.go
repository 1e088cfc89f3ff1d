package private

import (
	"errors"
	"os"
	"path/filepath"

	"postraft/dict/safefile"
)

// WriteFile replaces a small state file atomically, unless it has the content already. Only its owner can access the new file.
// The caller must be the only writer.
func WriteFile(path string, content []byte) error {
	if old, err := os.ReadFile(path); err == nil && string(old) == string(content) {
		return nil
	}
	return safefile.Write(path, content, safefile.Options{IfExists: safefile.Overwrite, TempName: filepath.Base(path) + ".tmp"})
}

// ReplaceFile replaces a file atomically with what write writes. temp is the path of a temporary file in the same directory.
// Only its owner has access to the new file, unless write changes the mode.
//
// Deprecated: Use [safefile.WriteFunc].
func ReplaceFile(path, temp string, write func(f *os.File) error) error {
	return safefile.WriteFunc(path, safefile.Options{IfExists: safefile.Overwrite, TempName: filepath.Base(temp)}, write)
}

// SyncDir syncs a directory, so that new and renamed files in it survive a crash.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

package private

import (
	"errors"
	"os"
	"path/filepath"

	"postraft/dict/base/safefile"
)

// WriteFile replaces a small state file atomically, unless it has the content already. Only its owner can access the new file.
// The caller must be the only writer.
func WriteFile(path string, content []byte) error {
	if old, err := os.ReadFile(path); err == nil && string(old) == string(content) {
		return nil
	}
	return safefile.Write(path, content, safefile.Options{IfExists: safefile.Overwrite, TempName: filepath.Base(path) + ".tmp"})
}

// SyncDir syncs a directory, so that new and renamed files in it survive a crash.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

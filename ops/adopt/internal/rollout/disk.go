package rollout

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"syscall"
	"time"

	"postraft/dict/base/safefile"
	"postraft/ops/tables/changeset"
)

// settledAge is the age from which Postfix reads a file at once. It waits for a younger one, which may still be written.
const settledAge = 3 * time.Second

// Files has the content of files by their paths. Nil stands for a file that does not exist.
type Files map[string][]byte

// Equal reports whether both have the same files with the same content.
func (f Files) Equal(other Files) bool {
	return maps.EqualFunc(f, other, changeset.SameValue)
}

// A Disk replaces files, but never one that somebody else has changed since the Disk has read it.
type Disk struct {
	known    Files
	original Files
	suffix   string   // of the backups
	backups  []string // paths
}

// NewDisk returns a Disk that may replace the given files, which the caller has just read.
func NewDisk(files Files) *Disk {
	return &Disk{known: maps.Clone(files), original: maps.Clone(files), suffix: BackupSuffix()}
}

// BackupSuffix returns what to append to the name of a file that keeps the content until now.
func BackupSuffix() string {
	return time.Now().UTC().Format(".20060102T150405Z")
}

// readIfPresent returns the content of a file, or nil if the file does not exist.
func readIfPresent(path string) ([]byte, error) {
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return content, err
}

// Original returns the content that a file had at NewDisk.
func (d *Disk) Original(path string) []byte {
	return d.original[path]
}

// Backups returns the files that have the original content of those that were replaced.
func (d *Disk) Backups() []string {
	return d.backups
}

// IsChanged reports whether any file differs from its original.
func (d *Disk) IsChanged() bool {
	return !d.known.Equal(d.original)
}

// Has reports whether writing the files would change nothing.
func (d *Disk) Has(files Files) bool {
	return d.versionsOf(files).Equal(files)
}

// versionsOf returns the current content of the given files.
func (d *Disk) versionsOf(files Files) Files {
	current := Files{}
	for path := range files {
		current[path] = d.known[path]
	}
	return current
}

// CheckUnchanged returns an error if somebody else has changed a file.
func (d *Disk) CheckUnchanged() error {
	for _, path := range slices.Sorted(maps.Keys(d.known)) {
		if err := d.checkFile(path); err != nil {
			return err
		}
	}
	return nil
}

func (d *Disk) checkFile(path string) error {
	current, err := readIfPresent(path)
	if err != nil {
		return err
	}
	if !changeset.SameValue(current, d.known[path]) {
		return fmt.Errorf("somebody else has changed %s in the meantime", path)
	}
	return nil
}

// Write replaces each file atomically. It writes none if somebody else has changed one of them.
func (d *Disk) Write(files Files) error {
	paths := slices.DeleteFunc(slices.Sorted(maps.Keys(files)), func(path string) bool { return changeset.SameValue(files[path], d.known[path]) })
	for _, path := range paths {
		if err := d.checkFile(path); err != nil {
			return err
		}
	}
	for _, path := range paths {
		if err := d.backUp(path); err != nil {
			return fmt.Errorf("save a copy of %s: %w", path, err)
		}
		err := replace(path, path, files[path])
		if errors.Is(err, syscall.EBUSY) {
			return fmt.Errorf("%s is a mount point, such as a bind-mounted file of a container, and cannot be replaced; "+
				"mount its directory instead", path)
		}
		if err != nil {
			return fmt.Errorf("write %s: %w", path, err)
		}
		d.known[path] = files[path]
	}
	return nil
}

// backUp saves the original of a file, once.
func (d *Disk) backUp(path string) error {
	backup := path + d.suffix
	if d.original[path] == nil || slices.Contains(d.backups, backup) {
		return nil
	}
	if err := replace(backup, path, d.original[path]); err != nil {
		return err
	}
	d.backups = append(d.backups, backup)
	return nil
}

// replace writes a file, or removes it if content is nil. It follows a symbolic link. A new file gets the permissions of model.
func replace(path, model string, content []byte) error {
	if content == nil {
		return safefile.Remove(path)
	}
	return safefile.Write(path, content, safefile.Options{
		Mode: 0o644,
		Like: model,
		// The rename is atomic, so a daemon that starts right after it has no reason to keep its client waiting.
		ModTime: time.Now().Add(-settledAge),
	})
}

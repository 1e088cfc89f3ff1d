package safefile

// This file carries the permissions of a file over to its successor, so that the same users can access both.

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// privateMode gives access only to the owner of a file.
const privateMode fs.FileMode = 0o600

// An Owner is the user and the group of a file. As in chown(2), -1 leaves an ID as it is.
type Owner struct {
	UID int
	GID int
}

// A model is an existing file whose permissions a new file gets.
type model struct {
	path string
	stat *unix.Stat_t
}

// modelAt returns the regular file at path as a model, or nil if there is none.
func modelAt(path string) *model {
	var stat unix.Stat_t
	if err := unix.Stat(path, &stat); err != nil || stat.Mode&unix.S_IFMT != unix.S_IFREG {
		return nil
	}
	return &model{path: path, stat: &stat}
}

// copyOwnerAndAccess gives file the owner of the model, and then calls copyAccess. A user other than root cannot give a file
// away, and keeps it. If such a user cannot choose the group either, the new group gets only the access that all others have.
func (m *model) copyOwnerAndAccess(file *os.File) error {
	var current unix.Stat_t
	if err := unix.Fstat(int(file.Fd()), &current); err != nil {
		return err
	}
	isRoot := os.Geteuid() == 0
	if isRoot && current.Uid != m.stat.Uid {
		if err := file.Chown(int(m.stat.Uid), -1); err != nil {
			return fmt.Errorf("keep the owner: %w", err)
		}
	}
	if current.Gid == m.stat.Gid {
		return m.copyAccess(file)
	}
	err := file.Chown(-1, int(m.stat.Gid))
	switch {
	case err == nil:
		return m.copyAccess(file)
	case isRoot || !errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("keep the group: %w", err)
	}
	if err := m.copyAccess(file); err != nil {
		return err
	}
	others := m.mode() & 0o007
	return file.Chmod(m.mode()&^0o070 | others<<3)
}

// copyAccess gives file the mode, the ACL and the SELinux label of the model.
func (m *model) copyAccess(file *os.File) error {
	if err := file.Chmod(m.mode()); err != nil {
		return fmt.Errorf("keep the mode: %w", err)
	}
	return copyAttributes(file, m.path)
}

func (m *model) mode() fs.FileMode {
	return fs.FileMode(m.stat.Mode).Perm()
}

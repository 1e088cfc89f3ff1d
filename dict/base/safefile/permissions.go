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

// copyOwnerAndAccess gives the new file the owner of a model, and then calls copyAccess. A user who cannot give the file away keeps it.
// If that user cannot choose the group either, the new group gets only the access that all others have. For root, both are errors
// unless Options.MayTakeOver is set.
func (p *Pending) copyOwnerAndAccess(m *model) error {
	var current unix.Stat_t
	if err := unix.Fstat(int(p.File.Fd()), &current); err != nil {
		return err
	}
	isRoot := os.Geteuid() == 0
	mayTakeOver := !isRoot || p.options.MayTakeOver
	if isRoot && current.Uid != m.stat.Uid {
		err := p.File.Chown(int(m.stat.Uid), -1)
		if err != nil && !(mayTakeOver && isChownRefused(err)) {
			return fmt.Errorf("keep the owner: %w", err)
		}
	}
	if current.Gid == m.stat.Gid {
		return m.copyAccess(p.File)
	}
	err := p.File.Chown(-1, int(m.stat.Gid))
	switch {
	case err == nil:
		return m.copyAccess(p.File)
	case !mayTakeOver || !isChownRefused(err):
		return fmt.Errorf("keep the group: %w", err)
	}
	if err := m.copyAccess(p.File); err != nil {
		return err
	}
	others := m.mode() & 0o007
	return p.File.Chmod(m.mode()&^0o070 | others<<3)
}

// isChownRefused reports whether the process lacks the right to choose an ID. In a user namespace, an unmapped ID is invalid.
func isChownRefused(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, unix.EINVAL)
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

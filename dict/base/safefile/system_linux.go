package safefile

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

const (
	// searchOnly opens a directory without needing the permission to read it.
	searchOnly = unix.O_PATH

	// descriptorDir has an entry for each open descriptor of this process.
	descriptorDir = "/proc/self/fd"
)

// These extended attributes decide who can access a file.
const (
	posixACL     = "system.posix_acl_access"
	nfs4ACL      = "system.nfs4_acl"
	selinuxLabel = "security.selinux"
)

// maxAttributeSize is XATTR_SIZE_MAX, in bytes.
const maxAttributeSize = 64 << 10

// isInProc reports whether a directory belongs to the proc file system, whose links only the kernel creates.
func isInProc(dir int) bool {
	var system unix.Statfs_t
	return unix.Fstatfs(dir, &system) == nil && system.Type == unix.PROC_SUPER_MAGIC
}

// copyAttributes gives file the ACL and the SELinux label of the file at modelPath.
func copyAttributes(file *os.File, modelPath string) error {
	for _, name := range []string{posixACL, nfs4ACL, selinuxLabel} {
		err := copyAttribute(int(file.Fd()), modelPath, name)
		// The policy may forbid an unprivileged process to relabel. Its file then has the label that the policy gives it.
		if name == selinuxLabel && os.Geteuid() != 0 && errors.Is(err, fs.ErrPermission) {
			continue
		}
		if err != nil {
			return fmt.Errorf("keep the attribute %s: %w", name, err)
		}
	}
	return nil
}

func copyAttribute(fd int, modelPath, name string) error {
	wanted, err := readAttribute(func(buffer []byte) (int, error) { return unix.Getxattr(modelPath, name, buffer) })
	if err != nil {
		return err
	}
	current, err := readAttribute(func(buffer []byte) (int, error) { return unix.Fgetxattr(fd, name, buffer) })
	switch {
	case err != nil:
		return err
	case bytes.Equal(current, wanted):
		return nil
	case wanted != nil:
		return unix.Fsetxattr(fd, name, wanted, 0)
	case name == posixACL:
		return unix.Fremovexattr(fd, name) // The new file has inherited the default ACL of its directory.
	default:
		return nil
	}
}

// readAttribute returns the value that get reads, or nil if the file or its file system has no such attribute.
func readAttribute(get func(buffer []byte) (int, error)) ([]byte, error) {
	// Most files lack the attribute, and need no buffer.
	if _, err := get(nil); errors.Is(err, unix.ENODATA) || errors.Is(err, errors.ErrUnsupported) {
		return nil, nil
	}
	buffer := make([]byte, maxAttributeSize)
	size, err := get(buffer)
	if err != nil {
		return nil, err
	}
	return buffer[:size], nil
}

//go:build !linux

package fsutil

import (
	"os"

	"golang.org/x/sys/unix"
)

// chmodSocket changes the mode of a socket without following a symbolic link, which the owner of the
// directory could have put in its place.
func chmodSocket(path string, mode os.FileMode) error {
	return unix.Fchmodat(unix.AT_FDCWD, path, uint32(mode), unix.AT_SYMLINK_NOFOLLOW)
}

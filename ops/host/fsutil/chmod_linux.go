package fsutil

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// chmodSocket changes the mode of a socket without following a symbolic link.
//
// When root listens in a directory of another user, such as one of Postfix's, that user could
// replace the socket with a link to any file just before a plain chmod. Linux has no lchmod, so the
// socket is opened with O_PATH, verified, and changed through its descriptor's entry in /proc.
func chmodSocket(path string, mode os.FileMode) error {
	fd, err := unix.Open(path, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("open socket %s: %w", path, err)
	}
	defer unix.Close(fd)

	var stat unix.Stat_t
	if err := unix.Fstat(fd, &stat); err != nil {
		return fmt.Errorf("stat socket %s: %w", path, err)
	}
	if stat.Mode&unix.S_IFMT != unix.S_IFSOCK {
		return fmt.Errorf("%s has been replaced by something that is not a socket", path)
	}
	return os.Chmod(fmt.Sprintf("/proc/self/fd/%d", fd), mode)
}

package filewatch

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// isOpenForWriting reports whether any process on this host has the file open for writing.
//
// It requests a read lease, which the kernel refuses with EAGAIN in exactly that case; see fcntl(2).
// If the lease is unavailable for another reason, for example because the file belongs to another
// user, the answer is unknown and the function returns false.
func isOpenForWriting(file *os.File) bool {
	if !hasReliableLeases(file) {
		return false
	}
	_, err := unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_RDLCK)
	if err != nil {
		return errors.Is(err, unix.EAGAIN)
	}
	unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_UNLCK)
	return false
}

// hasReliableLeases reports whether the file is on a local file system. Network file systems also
// return EAGAIN when the server has not delegated the file to this host.
func hasReliableLeases(file *os.File) bool {
	var stat unix.Statfs_t
	if err := unix.Fstatfs(int(file.Fd()), &stat); err != nil {
		return false
	}
	switch uint32(stat.Type) {
	case unix.NFS_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC:
		return false
	}
	return true
}

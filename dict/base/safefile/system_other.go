//go:build !linux

package safefile

import (
	"os"

	"golang.org/x/sys/unix"
)

const (
	// searchOnly opens a directory. These systems have no common flag that spares the permission to read it.
	searchOnly = unix.O_RDONLY

	// descriptorDir has an entry for each open descriptor of this process.
	descriptorDir = "/dev/fd"
)

// isInProc returns false, because only the proc file system of Linux has links that differ from their text.
func isInProc(int) bool {
	return false
}

// copyAttributes does nothing, because Go has no interface to the ACLs of these systems.
func copyAttributes(*os.File, string) error {
	return nil
}

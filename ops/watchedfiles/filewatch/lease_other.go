//go:build !linux

package filewatch

import "os"

// isOpenForWriting always returns false, because only Linux has file leases. On other systems the
// Watcher relies on the file having been stable for several polls.
func isOpenForWriting(*os.File) bool {
	return false
}

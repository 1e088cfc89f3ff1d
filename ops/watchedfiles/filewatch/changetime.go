package filewatch

// The size and the modification time of a file do not reveal every edit: "cp -p" can overwrite it and keep both. No program can keep the
// change time (ctime), so the Watcher compares that too.
//
// A new change time proves no edit, because chmod(1) and a new hard link also set it. That is harmless here, since a file with the same
// entries is only read, and not imported. For the same reason, the change time is never stored.

import (
	"io/fs"
	"syscall"

	"postraft/ops/host/fsutil"
)

// isSameVersion reports whether a file is untouched between two results of os.Stat. before is nil if the file did not exist.
func isSameVersion(before, after fs.FileInfo) bool {
	if !fsutil.Unchanged(before, after) {
		return false
	}
	earlier := before.Sys().(*syscall.Stat_t)
	later := after.Sys().(*syscall.Stat_t)

	// An open file gets a new change time when another one is renamed over it. Its content is still one whole version.
	isUnlinked := later.Nlink == 0
	return isUnlinked || changeTime(earlier) == changeTime(later)
}

package settings

// The agent can read files that other users cannot, such as the passwords of other databases. Some of the files that tell it what to read
// belong to such users, for example to a hosting panel. This file finds out whether a file may come from one of them.
//
// A user is trusted if it is root, or the one who runs this process. Neither can gain a right through the process.

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// maxLinks ends a loop of symbolic links.
const maxLinks = 40

// IsTrustedFile reports whether only trusted users can change what is read from a path. The result is false if that cannot be found out.
func IsTrustedFile(path string) bool {
	info, err := os.Stat(path)
	if err != nil {
		return false
	}
	return hasTrustedOwner(info) && !isWritableByOthers(info) && isTrustedPath(path)
}

// isTrustedPath reports whether only trusted users can make a path lead to another file.
func isTrustedPath(path string) bool {
	return isTrustedPathWithin(filepath.Clean(path), maxLinks)
}

func isTrustedPathWithin(path string, linksLeft int) bool {
	dir := filepath.Dir(path)
	if dir == path {
		return true
	}
	if !isTrustedPathWithin(dir, linksLeft) {
		return false
	}
	dirInfo, err := os.Stat(dir)
	if err != nil {
		return false
	}
	entry, err := os.Lstat(path)
	if err != nil {
		return false
	}

	// In a sticky directory, such as /tmp, only the owner of an entry can replace it.
	isProtected := dirInfo.Mode()&fs.ModeSticky != 0 && hasTrustedOwner(entry)
	if !hasTrustedOwner(dirInfo) || isWritableByOthers(dirInfo) && !isProtected {
		return false
	}
	if entry.Mode()&fs.ModeSymlink == 0 {
		return true
	}

	target, err := linkTarget(path)
	if err != nil || linksLeft == 0 {
		return false
	}
	return isTrustedPathWithin(target, linksLeft-1)
}

// linkTarget returns the absolute path to which a symbolic link points.
func linkTarget(link string) (string, error) {
	target, err := os.Readlink(link)
	if err != nil {
		return "", err
	}
	if filepath.IsAbs(target) {
		return filepath.Clean(target), nil
	}
	dir, err := filepath.EvalSymlinks(filepath.Dir(link))
	if err != nil {
		return "", err
	}
	return filepath.Join(dir, target), nil
}

// belongsToDirectoryOwner reports whether the file that was opened at a path belongs to the untrusted user who owns that directory. That user
// can make the path lead to any file, but has then only chosen one of its own.
func belongsToDirectoryOwner(path string, file fs.FileInfo) bool {
	dir, err := os.Stat(filepath.Dir(path))
	if err != nil || hasTrustedOwner(dir) {
		return false
	}
	dirStat, isDirKnown := dir.Sys().(*syscall.Stat_t)
	fileStat, isFileKnown := file.Sys().(*syscall.Stat_t)
	return isDirKnown && isFileKnown && dirStat.Uid == fileStat.Uid
}

func hasTrustedOwner(info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && (stat.Uid == 0 || int(stat.Uid) == os.Geteuid())
}

// isWritableByOthers reports whether a user besides the owner can write. The members of root's group count as root.
func isWritableByOthers(info fs.FileInfo) bool {
	const groupWrite, otherWrite = 0o020, 0o002
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok || info.Mode()&otherWrite != 0 {
		return true
	}
	return info.Mode()&groupWrite != 0 && stat.Gid != 0
}

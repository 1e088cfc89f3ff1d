package tablecf

// The agent can read files that other users cannot, such as the passwords of other databases. Some of the files that tell it what to read
// belong to such users, for example to a hosting panel. This file finds out whether a file may come from one of them.
//
// A user is trusted if it is root, or the one who runs this process. Neither can gain a right through the process.

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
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
//
// It resolves one name after the other, as the kernel does. The path must not be cleaned first, because link/.. is the parent of the
// link's target, and not the directory of the link.
func isTrustedPath(path string) bool {
	resolved := "." // This path never contains a link.
	if filepath.IsAbs(path) {
		resolved = "/"
	}
	remaining := splitPath(path)
	links := 0
	for len(remaining) > 0 {
		next := filepath.Join(resolved, remaining[0])
		remaining = remaining[1:]
		entry, err := os.Lstat(next)
		if err != nil || !isProtectedIn(resolved, entry) {
			return false
		}
		if entry.Mode()&fs.ModeSymlink == 0 {
			resolved = next
			continue
		}

		links++
		target, err := os.Readlink(next)
		if err != nil || links > maxLinks {
			return false
		}
		if filepath.IsAbs(target) {
			resolved = "/"
		}
		remaining = append(splitPath(target), remaining...)
	}
	return true
}

func splitPath(path string) []string {
	return strings.FieldsFunc(path, func(r rune) bool { return r == '/' })
}

// isProtectedIn reports whether only trusted users can replace an entry of a directory.
func isProtectedIn(dir string, entry fs.FileInfo) bool {
	dirInfo, err := os.Stat(dir)
	if err != nil || !hasTrustedOwner(dirInfo) {
		return false
	}
	if !isWritableByOthers(dirInfo) {
		return true
	}
	// In a sticky directory, such as /tmp, only the owner of an entry can replace it.
	return dirInfo.Mode()&fs.ModeSticky != 0 && hasTrustedOwner(entry)
}

// belongsToDirectoryOwner reports whether the file that was opened at a path belongs to the untrusted user who owns that directory. That user
// can make the path lead to any file, but has then only chosen one of its own.
func belongsToDirectoryOwner(path string, file fs.FileInfo) bool {
	dirPath, _ := filepath.Split(path) // filepath.Dir would clean the path.
	dir, err := os.Stat(dirPath + ".")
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

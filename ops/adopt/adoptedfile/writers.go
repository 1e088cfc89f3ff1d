package adoptedfile

// A merge changes a table on all relays. Root on one relay may do that anyway, but a list manager or a web panel that owns a file may
// not, unless the operator has said so with --watch. So the agent merges a file only if nobody but root can write it.
//
// Whoever can write a directory can replace the files in it. So the rule covers every directory on the way to the file, and on the way to
// the target of each symbolic link.

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"postraft/ops/host/acl"
)

// The bits of a mode that let users other than the owner write.
const (
	groupMayWrite  fs.FileMode = 0o020
	othersMayWrite fs.FileMode = 0o002
)

var errOtherWriters = errors.New("a user other than root can write")

// IsMergedByAgent reports whether the permissions of a file let any agent merge its edits.
func IsMergedByAgent(path string) bool {
	return PermissionsOf(path).IsPublic() && checkOnlyRootWrites(path) == nil
}

// checkOnlyRootWrites returns errOtherWriters if a user other than root can change one of some files. It ignores a missing file.
func checkOnlyRootWrites(paths ...string) error {
	for _, path := range paths {
		if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := checkPath(path); err != nil {
			return err
		}
		if err := checkOwnDirectory(path); err != nil {
			return err
		}
	}
	return nil
}

// checkPath checks a file or a directory, and everything that leads to it.
func checkPath(path string) error {
	// A loop of links fails here, and so cannot make the recursion endless.
	if _, err := os.Stat(path); err != nil {
		return err
	}
	if parent := filepath.Dir(path); parent != path {
		if err := checkPath(parent); err != nil {
			return err
		}
	}
	info, err := os.Lstat(path)
	if err != nil {
		return err
	}
	if info.Sys().(*syscall.Stat_t).Uid != 0 {
		return fmt.Errorf("%w %s", errOtherWriters, path)
	}
	if info.Mode()&fs.ModeSymlink != 0 {
		return checkLinkTarget(path)
	}

	// In a sticky directory, such as /tmp, nobody else can replace what belongs to root.
	isSticky := info.IsDir() && info.Mode()&fs.ModeSticky != 0
	if isWritableByOthers(path, info) && !isSticky {
		return fmt.Errorf("%w %s", errOtherWriters, path)
	}
	return nil
}

func checkLinkTarget(link string) error {
	target, err := os.Readlink(link)
	if err != nil {
		return err
	}
	if filepath.IsAbs(target) {
		return checkPath(filepath.Clean(target))
	}
	dir, err := filepath.EvalSymlinks(filepath.Dir(link))
	if err != nil {
		return err
	}
	return checkPath(filepath.Join(dir, target))
}

// checkOwnDirectory refuses a file whose directory is open to others even if it is sticky, because they could add a database there.
func checkOwnDirectory(path string) error {
	dir := filepath.Dir(path)
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	if isWritableByOthers(dir, info) {
		return fmt.Errorf("%w %s", errOtherWriters, dir)
	}
	return nil
}

// isWritableByOthers reports whether a user other than root and the owner can write a file or a directory.
func isWritableByOthers(path string, info fs.FileInfo) bool {
	if info.Mode()&othersMayWrite != 0 {
		return true
	}
	if info.Mode()&groupMayWrite == 0 {
		return false // This bit also limits the rights in an access control list.
	}
	if acl.GrantsWrite(path, info.Mode()) {
		return true
	}
	groups, groupErr := os.ReadFile("/etc/group")
	users, userErr := os.ReadFile("/etc/passwd")
	gid := info.Sys().(*syscall.Stat_t).Gid
	return groupErr != nil || userErr != nil || !hasOnlyRoot(gid, string(groups), string(users))
}

// hasOnlyRoot reports whether no user but root belongs to a group, given the texts of group(5) and passwd(5). A group that those do not
// list may come from a directory server, and so counts as having others.
func hasOnlyRoot(gid uint32, groups, users string) bool {
	id := strconv.FormatUint(uint64(gid), 10)
	for line := range strings.Lines(users) {
		fields := strings.Split(line, ":") // name:password:UID:GID:...
		if len(fields) > 3 && fields[3] == id && fields[2] != "0" {
			return false
		}
	}
	isListed := false
	for line := range strings.Lines(groups) {
		fields := strings.Split(strings.TrimSpace(line), ":") // name:password:GID:members
		if len(fields) < 4 || fields[2] != id {
			continue
		}
		if members := fields[3]; members != "" && members != "root" {
			return false
		}
		isListed = true
	}
	return isListed
}

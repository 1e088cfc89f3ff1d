package safefile

// This file resolves a path one component at a time, as the kernel does, so that it can inspect each symbolic link. Root follows only
// the links that nobody else can have placed.
//
// An entry is a cursor that three methods move. For /etc/aliases, which is a link to mail/aliases:
//
//	walk     passes the components of a path     directory /etc, name "aliases"
//	follow   walks the text of a link            directory /etc/mail, name "aliases"
//	enter    opens the name as the directory     walk calls it between two components, and it follows any links first
//
// The three call each other, and maxLinks limits that recursion.
//
// Invariant: each directory is opened relative to the descriptor of the previous one, and outside /proc with O_NOFOLLOW. A link that is
// placed after the inspection therefore causes an error, and is never followed.

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// maxLinks is the number of symbolic links after which a path counts as a loop. Linux has the same limit.
const maxLinks = 40

// A LinkError reports that root has refused to follow a symbolic link. Another user owns the link, or can rename the entries
// of its directory, and could thereby make root overwrite any file.
type LinkError struct {
	Link   string
	Target string
}

func (e *LinkError) Error() string {
	return fmt.Sprintf("root does not follow the symbolic link %s, because another user could have placed it; "+
		"if %s is right, use that path instead", e.Link, e.Target)
}

// An entry is a name in an open directory. The name need not exist. The caller of a function that returns an entry must close it.
type entry struct {
	dir     int    // the descriptor of the directory
	dirPath string // the path by which the directory was reached
	name    string

	linksFollowed int
}

// findEntry returns the entry that path names. It follows the links to its directory, but not the entry itself.
func findEntry(path string) (*entry, error) {
	e := &entry{dir: unix.AT_FDCWD}
	if err := e.walk(path); err != nil {
		e.close()
		return nil, err
	}
	return e, nil
}

// findTarget is like findEntry, but it also follows the entry. It stops at a descriptor of this process, such as /dev/fd/1.
func findTarget(path string) (*entry, error) {
	e, err := findEntry(path)
	if err != nil {
		return nil, err
	}
	for e.isLink() && !e.isDescriptor() {
		if err := e.follow(); err != nil {
			e.close()
			return nil, err
		}
	}
	return e, nil
}

// walk moves e to the last component of a path that is absolute, or relative to e's directory.
func (e *entry) walk(path string) error {
	if path == "" {
		return unix.ENOENT
	}
	// The first enter opens the starting point.
	if filepath.IsAbs(path) {
		e.dirPath = ""
		e.name = "/"
	} else {
		e.name = "."
	}
	for name := range strings.SplitSeq(path, "/") {
		if e.name != "" { // A leading or repeated slash yields an empty component.
			if err := e.enter(); err != nil {
				return err
			}
		}
		e.name = name
	}
	if e.name == "" {
		e.name = "." // A path with a trailing slash names the directory.
	}
	return nil
}

// enter makes the directory that e names, or links to, the directory of e.
func (e *entry) enter() error {
	// A link in /proc, such as /proc/1/root, leads elsewhere than its text says. Only the kernel can follow it.
	for e.isLink() && !isInProc(e.dir) {
		if err := e.follow(); err != nil {
			return err
		}
	}
	flags := searchOnly | unix.O_DIRECTORY | unix.O_CLOEXEC
	if !isInProc(e.dir) {
		flags |= unix.O_NOFOLLOW
	}
	dir, err := openat(e.dir, e.name, flags, 0)
	if err != nil {
		return err
	}
	e.close()
	e.dir = dir
	e.dirPath = e.path()
	return nil
}

// follow moves e from a symbolic link to its target.
func (e *entry) follow() error {
	e.linksFollowed++
	if e.linksFollowed > maxLinks {
		return unix.ELOOP
	}
	// The owner is checked first. If the link is root's own then, nobody else can replace it before it is read.
	isTrusted := os.Geteuid() != 0 || e.isControlledByRoot()
	buffer := make([]byte, unix.PathMax)
	length, err := unix.Readlinkat(e.dir, e.name, buffer)
	if err != nil {
		return err
	}
	target := string(buffer[:length])
	if isTrusted {
		return e.walk(target)
	}
	if !filepath.IsAbs(target) {
		target = filepath.Join(e.dirPath, target)
	}
	return &LinkError{Link: e.path(), Target: target}
}

// isControlledByRoot reports whether no user but root can have created the entry, or have given it its name.
func (e *entry) isControlledByRoot() bool {
	link, err := e.stat()
	if err != nil || link.Uid != 0 {
		return false
	}
	var dir unix.Stat_t
	if err := unix.Fstat(e.dir, &dir); err != nil || dir.Uid != 0 {
		return false
	}
	othersMayWrite := dir.Mode&(unix.S_IWGRP|unix.S_IWOTH) != 0
	isSticky := dir.Mode&unix.S_ISVTX != 0 // Others then cannot rename the entries of root.
	return !othersMayWrite || isSticky
}

// isSquatted reports whether the file is that of a stranger in a directory such as /tmp, where anybody can take a name in advance
// in order to receive what is written to it. Linux applies the same test under fs.protected_regular and fs.protected_fifos.
func (e *entry) isSquatted(file *unix.Stat_t) bool {
	var dir unix.Stat_t
	if err := unix.Fstat(e.dir, &dir); err != nil {
		return true
	}
	isPublic := dir.Mode&unix.S_ISVTX != 0 && dir.Mode&unix.S_IWOTH != 0
	return isPublic && file.Uid != dir.Uid && int(file.Uid) != os.Geteuid()
}

// isDescriptor reports whether the entry is in the directory that lists the descriptors of this process.
func (e *entry) isDescriptor() bool {
	var dir, descriptors unix.Stat_t
	if unix.Fstat(e.dir, &dir) != nil || unix.Stat(descriptorDir, &descriptors) != nil {
		return false
	}
	return dir.Dev == descriptors.Dev && dir.Ino == descriptors.Ino
}

func (e *entry) isLink() bool {
	stat, err := e.stat()
	return err == nil && stat.Mode&unix.S_IFMT == unix.S_IFLNK
}

// stat describes the entry, without following it.
func (e *entry) stat() (*unix.Stat_t, error) {
	var stat unix.Stat_t
	err := unix.Fstatat(e.dir, e.name, &stat, unix.AT_SYMLINK_NOFOLLOW)
	return &stat, err
}

func (e *entry) path() string {
	return filepath.Join(e.dirPath, e.name)
}

// syncDir makes a change of the directory survive a crash.
func (e *entry) syncDir() error {
	fd, err := openat(e.dir, ".", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if errors.Is(err, fs.ErrPermission) {
		return nil // Nobody can sync a drop directory, which they may write but not read.
	}
	if err != nil {
		return err
	}
	dir := os.NewFile(uintptr(fd), e.dirPath)
	defer dir.Close()
	err = dir.Sync()
	if errors.Is(err, unix.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		return nil // The file system cannot sync a directory.
	}
	return err
}

func (e *entry) close() {
	if e.dir != unix.AT_FDCWD {
		unix.Close(e.dir)
	}
}

// openat is unix.Openat, but it continues after a signal, which interrupts the call on network file systems.
func openat(dir int, name string, flags int, mode fs.FileMode) (int, error) {
	for {
		fd, err := unix.Openat(dir, name, flags, uint32(mode))
		if !errors.Is(err, unix.EINTR) {
			return fd, err
		}
	}
}

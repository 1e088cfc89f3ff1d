package main

import (
	"os"

	"golang.org/x/sys/unix"

	"postraft/dict/base/safefile"
)

// A watchedFile notices changes of a file. It keeps the file open, because the path may not be visible from a chroot, or without root.
type watchedFile struct {
	path    string
	file    *os.File // nil if it could not be opened
	atStart fileVersion
}

// A fileVersion changes whenever a file is written, renamed or replaced.
type fileVersion struct {
	inode uint64
	ctime unix.Timespec
}

// newWatchedFile must be called before the file is read, so that no change is missed. The caller must close the result.
func newWatchedFile(path string, file *os.File) *watchedFile {
	w := &watchedFile{path: path, file: file}
	if file != nil {
		w.atStart = w.openVersion() // The path may already name a successor.
	} else {
		w.atStart = w.version()
	}
	return w
}

// watchFile opens a file that may be missing, or behind a symbolic link that root must not follow. It is then watched by its path alone.
func watchFile(path string) *watchedFile {
	file, _ := safefile.Open(path)
	return newWatchedFile(path, file)
}

// version returns the version of the file at the path, or else that of the open file.
func (w *watchedFile) version() fileVersion {
	var stat unix.Stat_t
	if err := unix.Stat(w.path, &stat); err != nil {
		return w.openVersion()
	}
	return fileVersion{inode: stat.Ino, ctime: stat.Ctim}
}

// openVersion returns the version of the open file. Without one, no change is known.
func (w *watchedFile) openVersion() fileVersion {
	var stat unix.Stat_t
	if w.file == nil || unix.Fstat(int(w.file.Fd()), &stat) != nil {
		return w.atStart
	}
	return fileVersion{inode: stat.Ino, ctime: stat.Ctim}
}

func (w *watchedFile) hasChanged() bool {
	return w.version() != w.atStart
}

func (w *watchedFile) close() {
	if w.file != nil {
		w.file.Close()
	}
}

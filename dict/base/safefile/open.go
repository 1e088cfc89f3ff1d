package safefile

// Root sometimes reads a file in a directory that belongs to another user. That user could replace the file with a symbolic link to
// /etc/shadow, or with a pipe that never ends. This file opens a path in a way that neither trick works.

import (
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// Open opens a regular file for reading. For root, it follows only the symbolic links that no other user can have placed (see findTarget).
func Open(path string) (*os.File, error) {
	target, err := findTarget(path)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	defer target.close()

	// With O_NONBLOCK, a pipe in place of the file does not block.
	fd, err := openat(target.dir, target.name, unix.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	file := os.NewFile(uintptr(fd), path)
	info, err := file.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = &fs.PathError{Op: "open", Path: path, Err: ErrNotRegular}
	}
	if err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
}

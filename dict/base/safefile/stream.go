package safefile

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"postraft/dict/base/wait"
)

// ErrNotStream reports that a path leads to a regular file, or to none yet. Such a path is written with [WriteFunc].
var ErrNotStream = errors.New("not a pipe or a device")

var errSquattedPipe = errors.New("the pipe belongs to another user, and anybody can create one in that directory")

// readerPoll is the interval between attempts to open a named pipe that has no reader yet.
const readerPoll = 50 * time.Millisecond

// OpenStream opens a pipe, a device, or a descriptor such as /dev/stdout for writing. It follows symbolic links as [Update] does,
// and waits for the reader of a named pipe until ctx ends. The caller must close the file.
//
// A descriptor counts as a stream even if the shell has redirected it to a regular file, because the shell keeps that file open.
func OpenStream(ctx context.Context, path string) (*os.File, error) {
	target, err := findTarget(path)
	if err != nil {
		return nil, writeError(path, err)
	}
	defer target.close()
	fd, err := target.openStream(ctx)
	if err != nil {
		return nil, writeError(path, err)
	}
	return os.NewFile(uintptr(fd), path), nil
}

func (e *entry) openStream(ctx context.Context) (int, error) {
	// A duplicate shares the offset of the descriptor, and also works for a socket or for a pipe that another user has created.
	if number, err := strconv.Atoi(e.name); err == nil && e.isDescriptor() {
		return unix.FcntlInt(uintptr(number), unix.F_DUPFD_CLOEXEC, 0)
	}
	stat, err := e.stat()
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return -1, ErrNotStream
	case err != nil:
		return -1, err
	case stat.Mode&unix.S_IFMT == unix.S_IFREG:
		return -1, ErrNotStream
	case e.isSquatted(stat):
		return -1, errSquattedPipe
	}

	// A blocking open of a pipe could not be interrupted.
	const flags = unix.O_WRONLY | unix.O_NONBLOCK | unix.O_NOFOLLOW | unix.O_NOCTTY | unix.O_CLOEXEC
	fd, err := openat(e.dir, e.name, flags, 0)
	for errors.Is(err, unix.ENXIO) && stat.Mode&unix.S_IFMT == unix.S_IFIFO {
		if !wait.Sleep(ctx, readerPoll) {
			return -1, context.Cause(ctx)
		}
		fd, err = openat(e.dir, e.name, flags, 0)
	}
	if err != nil {
		return -1, err
	}

	// The owner of the directory may have put another file in its place since the check.
	var opened unix.Stat_t
	if err := unix.Fstat(fd, &opened); err != nil || opened.Dev != stat.Dev || opened.Ino != stat.Ino {
		unix.Close(fd)
		return -1, errors.New("the file was replaced while it was opened")
	}
	return fd, nil
}

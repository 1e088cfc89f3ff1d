package store

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// syncData writes the content and the size of a file to the disk. Unlike File.Sync, it does not wait for the modification time.
func syncData(file *os.File) error {
	descriptor, err := file.SyscallConn()
	if err != nil {
		return err
	}
	var syncErr error
	err = descriptor.Control(func(fd uintptr) {
		syncErr = unix.Fdatasync(int(fd))
		for errors.Is(syncErr, unix.EINTR) {
			syncErr = unix.Fdatasync(int(fd))
		}
	})
	if err != nil {
		return err
	}
	if syncErr != nil {
		return &fs.PathError{Op: "sync", Path: file.Name(), Err: syncErr}
	}
	return nil
}

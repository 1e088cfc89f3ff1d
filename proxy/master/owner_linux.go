package master

import (
	"errors"
	"io/fs"
	"os"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// writeInDir calls write, which changes the entries of a directory. If root lacks the permission, it calls write again with the file
// system rights of the directory's owner. Root lacks it without the capability dac_override, which the SELinux policy of Red Hat
// denies to the services of master(8). They do have the capability setuid.
func writeInDir(dir string, write func() error) error {
	err := write()
	if !errors.Is(err, fs.ErrPermission) || os.Geteuid() != 0 {
		return err
	}
	var info syscall.Stat_t
	if syscall.Stat(dir, &info) != nil {
		return err
	}

	// setfsuid(2) affects only the calling thread, so the other goroutines keep their rights.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if unix.Setfsuid(int(info.Uid)) != nil {
		return err
	}
	defer unix.Setfsuid(0)
	return write()
}

package master

// A front end starts as root, whereas the agent's data directory belongs to the agent's user. That user could put a link to /etc/passwd in
// the place of a file that the front end overwrites. So this file opens only what the owner of the directory could write anyway.

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// OpenDataFile opens an existing file in the agent's data directory for reading and writing. The caller must close it.
func OpenDataFile(dataDir, name string) (*os.File, error) {
	var file *os.File
	err := writeInDir(dataDir, func() (err error) {
		file, err = os.OpenFile(filepath.Join(dataDir, name), os.O_RDWR|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
		return err
	})
	if err != nil {
		return nil, err
	}
	if err := checkOwnedLike(file, dataDir); err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
}

// checkOwnedLike returns an error unless a file is a regular one, has no other name, and has the same owner as a directory.
func checkOwnedLike(file *os.File, dir string) error {
	fileInfo, err := file.Stat()
	if err != nil {
		return err
	}
	dirInfo, err := os.Stat(dir)
	if err != nil {
		return err
	}
	fileStat := fileInfo.Sys().(*syscall.Stat_t)
	dirStat := dirInfo.Sys().(*syscall.Stat_t)
	if !fileInfo.Mode().IsRegular() || fileStat.Nlink != 1 || fileStat.Uid != dirStat.Uid {
		return fmt.Errorf("open %s: it is a link or a special file, or has another owner than its directory; remove it", file.Name())
	}
	return nil
}

package fsutil

import (
	"io/fs"
	"time"

	"golang.org/x/sys/unix"
)

// A Stamp identifies one version of a file without reading it. The zero value stands for no file.
//
// A Stat does not reveal every edit: "cp -p" can overwrite a file and keep its size and modification time, and a build system can give both
// to every file that it makes. No program can keep the inode and its change time too. A new Stamp proves no edit, because chmod(1) also
// sets the change time.
type Stamp struct {
	Stat
	Inode   uint64 `json:"inode"`
	Changed int64  `json:"changed"` // the ctime, in nanoseconds since 1970
}

// StampOf returns the stamp that a file has now. It follows symbolic links.
func StampOf(path string) (Stamp, error) {
	var stat unix.Stat_t
	if err := unix.Stat(path, &stat); err != nil {
		return Stamp{}, &fs.PathError{Op: "stat", Path: path, Err: err}
	}
	stamp := Stamp{
		Stat:    Stat{Size: stat.Size, Modified: stat.Mtim.Nano()},
		Inode:   stat.Ino,
		Changed: stat.Ctim.Nano(),
	}
	return stamp, nil
}

// ChangedAt returns the change time of a file. Unlike the modification time, it also shows when an old file was copied or moved into place.
func ChangedAt(path string) (time.Time, error) {
	stamp, err := StampOf(path)
	if err != nil {
		return time.Time{}, err
	}
	return time.Unix(0, stamp.Changed), nil
}

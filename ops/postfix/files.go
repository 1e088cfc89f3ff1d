package postfix

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"postraft/dict/base/wait"
)

const (
	// settleTime is how long a changed file must stay as it is. A program that rewrites a file in place empties it first.
	settleTime = 100 * time.Millisecond

	// maxSettleWaits ends the wait for a file that changes all the time.
	maxSettleWaits = 10
)

// Files is the content of an instance's configuration files. It is comparable.
type Files struct {
	Dir      string
	MainCF   string
	MasterCF string // empty only if the file does not exist
}

// ReadFiles reads main.cf and master.cf in dir.
func ReadFiles(dir string) (Files, error) {
	files := Files{Dir: dir}
	mainCF, err := os.ReadFile(files.MainPath())
	if err != nil {
		return Files{}, err
	}
	masterCF, err := os.ReadFile(files.MasterPath())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Files{}, err
	}
	if err == nil && len(masterCF) == 0 {
		masterCF = []byte("\n") // An empty file has no services, whereas a missing one stands for the stock services.
	}
	files.MainCF = string(mainCF)
	files.MasterCF = string(masterCF)
	return files, nil
}

// readSettledFiles is like ReadFiles, but waits for a program that may still be writing.
func readSettledFiles(ctx context.Context, dir string) (Files, error) {
	files, err := ReadFiles(dir)
	for range maxSettleWaits {
		if err != nil || !isFresh(files.MainPath()) && !isFresh(files.MasterPath()) {
			break
		}
		if !wait.Sleep(ctx, settleTime) {
			return Files{}, context.Cause(ctx)
		}
		files, err = ReadFiles(dir)
	}
	return files, err
}

// isFresh reports whether a file was written less than settleTime ago.
func isFresh(path string) bool {
	info, err := os.Stat(path)
	return err == nil && time.Since(info.ModTime()).Abs() < settleTime
}

// MainPath returns the path of main.cf.
func (f Files) MainPath() string {
	return filepath.Join(f.Dir, "main.cf")
}

// MasterPath returns the path of master.cf.
func (f Files) MasterPath() string {
	return filepath.Join(f.Dir, "master.cf")
}

// Contain reports whether a text occurs in one of the files.
func (f Files) Contain(text string) bool {
	return strings.Contains(f.MainCF, text) || strings.Contains(f.MasterCF, text)
}

// A FileVersion changes whenever a file is written or replaced, or gets other permissions. It is zero for a missing file.
type FileVersion struct {
	inode   uint64
	size    int64
	changed unix.Timespec
}

// VersionOf returns the present version of a file.
func VersionOf(path string) FileVersion {
	var stat unix.Stat_t
	if err := unix.Stat(path, &stat); err != nil {
		return FileVersion{}
	}
	return FileVersion{inode: stat.Ino, size: stat.Size, changed: stat.Ctim}
}

// fileVersions has the versions of files that are too large to compare, by path.
type fileVersions map[string]FileVersion

func (v fileVersions) add(path string) {
	v[path] = VersionOf(path)
}

// areCurrent reports whether none of the files has changed. It reads none of them.
func (v fileVersions) areCurrent() bool {
	for path, version := range v {
		if VersionOf(path) != version {
			return false
		}
	}
	return true
}

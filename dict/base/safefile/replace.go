package safefile

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// ErrNotRegular reports that a path leads to a directory, a pipe, a device or a socket, which must not be replaced by a file.
var ErrNotRegular = errors.New("not a regular file")

// IfExists says what a write does if its path exists already.
type IfExists int

const (
	// Update is for a path that the operator has named. It follows symbolic links, and replaces only a regular file. The new
	// file gets the owner, mode, ACL and SELinux label of the previous one.
	Update IfExists = iota

	// Overwrite is for a file of the program itself. It replaces whatever has the name, even a link, and takes nothing from it.
	Overwrite

	// Fail leaves the path alone, and returns fs.ErrExist. Of several concurrent writers, only one succeeds.
	Fail
)

// Options describe the file to write. The zero value updates a file, or creates one that only its owner can access.
type Options struct {
	IfExists IfExists

	// Mode is the mode of a file that has no predecessor. Zero means 0600. The umask is ignored unless UseUmask is set.
	Mode     fs.FileMode
	UseUmask bool

	// Like is the path of a file whose owner, mode, ACL and SELinux label the new file gets if it has no predecessor.
	// It is ignored unless it is a regular file.
	Like string

	// Owner, if it is not nil, overrides the owner that the file would get otherwise.
	Owner *Owner

	// MayTakeOver lets root replace a file whose owner or group it cannot keep, as in a container without CAP_CHOWN. Root then becomes
	// the owner, as any other user would. It is for a command's output, and not for a file that a daemon must be able to read.
	MayTakeOver bool

	// ModTime is the modification time of the file. Zero means the time of writing.
	ModTime time.Time

	// TempName is the name of the temporary file. A caller that is the only writer should set it, so that its next write
	// removes what a crash has left. The default is a random name that starts with a dot.
	TempName string
}

// Write gives the file at path the content.
func Write(path string, content []byte, options Options) error {
	return WriteFunc(path, options, func(file *os.File) error {
		_, err := file.Write(content)
		return err
	})
}

// WriteFunc gives the file at path the content that write produces. The function may also read the file, but must not close it.
// If it returns an error, nothing is replaced.
func WriteFunc(path string, options Options, write func(*os.File) error) error {
	pending, err := Begin(path, options)
	if err != nil {
		return err
	}
	defer pending.Close()
	if err := write(pending.File); err != nil {
		return err
	}
	return pending.Commit()
}

// Remove removes the file that a write with [Update] would replace. The links that lead to it remain.
func Remove(path string) error {
	target, err := findTarget(path)
	if err == nil {
		defer target.close()
		err = unix.Unlinkat(target.dir, target.name, 0)
	}
	if err != nil {
		return &fs.PathError{Op: "remove", Path: path, Err: err}
	}
	return nil
}

// A Pending is a temporary file that is going to replace another. For several files, use a [Batch].
type Pending struct {
	File *os.File // open for reading and writing

	target   *entry
	tempName string // empty after the rename
	options  Options
}

// Begin creates the temporary file for path. The caller must call Close.
func Begin(path string, options Options) (*Pending, error) {
	find := findEntry
	if options.IfExists == Update {
		find = findTarget
	}
	target, err := find(path)
	if err != nil {
		return nil, writeError(path, err)
	}
	p := &Pending{target: target, options: options}
	if err := p.create(); err != nil {
		p.Close()
		return nil, writeError(path, err)
	}
	return p, nil
}

// create creates the temporary file, and gives it its final permissions while it is still empty.
func (p *Pending) create() error {
	model, err := p.findModel()
	if err != nil {
		return err
	}
	mode := cmp.Or(p.options.Mode, privateMode)
	initialMode := privateMode
	if model == nil && p.options.UseUmask {
		initialMode = mode
	}

	name := p.options.TempName
	if name == "" {
		name = ".postraft-" + rand.Text()
	} else {
		unix.Unlinkat(p.target.dir, name, 0) // If an obstacle remains, the exclusive open reports it.
	}
	fd, err := openat(p.target.dir, name, unix.O_RDWR|unix.O_CREAT|unix.O_EXCL|unix.O_CLOEXEC, initialMode)
	tempPath := filepath.Join(p.target.dirPath, name)
	if err != nil {
		return fmt.Errorf("create %s: %w", tempPath, err)
	}
	p.tempName = name
	p.File = os.NewFile(uintptr(fd), tempPath)

	if owner := p.options.Owner; owner != nil {
		if err := p.File.Chown(owner.UID, owner.GID); err != nil {
			return err
		}
	}
	switch {
	case model != nil && p.options.Owner != nil:
		return model.copyAccess(p.File)
	case model != nil:
		return p.copyOwnerAndAccess(model)
	case p.options.UseUmask || mode == privateMode:
		return nil
	default:
		return p.File.Chmod(mode)
	}
}

// findModel returns the file whose permissions the new one gets, or nil if there is none.
func (p *Pending) findModel() (*model, error) {
	if p.options.IfExists != Update {
		return modelAt(p.options.Like), nil
	}
	previous, err := p.target.stat()
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return modelAt(p.options.Like), nil
	case err != nil:
		return nil, err
	case previous.Mode&unix.S_IFMT != unix.S_IFREG:
		return nil, ErrNotRegular
	case p.target.isSquatted(previous):
		return modelAt(p.options.Like), nil
	default:
		return &model{path: p.target.path(), stat: previous}, nil
	}
}

// sync gives the temporary file its modification time, and writes it to the disk.
func (p *Pending) sync() error {
	if !p.options.ModTime.IsZero() {
		modified := unix.NsecToTimespec(p.options.ModTime.UnixNano())
		times := []unix.Timespec{modified, modified}
		if err := unix.UtimesNanoAt(p.target.dir, p.tempName, times, unix.AT_SYMLINK_NOFOLLOW); err != nil {
			return writeError(p.target.path(), err)
		}
	}
	return p.File.Sync()
}

// Commit gives the temporary file its final name. When it returns nil, the change survives a crash.
func (p *Pending) Commit() error {
	if err := p.sync(); err != nil {
		return err
	}
	if err := p.publish(); err != nil {
		return writeError(p.target.path(), err)
	}
	if err := p.target.syncDir(); err != nil {
		return fmt.Errorf("sync the directory of %s: %w", p.target.path(), err)
	}
	return nil
}

func (p *Pending) publish() error {
	dir := p.target.dir
	if p.options.IfExists == Fail {
		// Unlike a rename, a link fails if the name is taken. Close removes the temporary name.
		return unix.Linkat(dir, p.tempName, dir, p.target.name, 0)
	}
	if err := unix.Renameat(dir, p.tempName, dir, p.target.name); err != nil {
		return err
	}
	p.tempName = ""
	return nil
}

// Close releases the descriptors, and removes the temporary file unless Commit has renamed it. It must be called only once.
func (p *Pending) Close() {
	if p.File != nil {
		p.File.Close() // Commit has synced the file, so closing it cannot lose data.
	}
	p.removeTemp()
	p.target.close()
}

func (p *Pending) removeTemp() {
	if p.tempName != "" {
		unix.Unlinkat(p.target.dir, p.tempName, 0)
	}
}

func writeError(path string, err error) error {
	return &fs.PathError{Op: "write", Path: path, Err: err}
}

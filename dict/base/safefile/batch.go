package safefile

import (
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// A Batch replaces several files that depend on each other. It writes all of them before it renames the first, so that a full disk
// changes none. It holds one descriptor for each directory, however many files it has.
//
// The zero value is an empty batch. The caller must call Close.
type Batch struct {
	// files are closed, and their targets borrow the descriptors of dirs. Pending.Close must therefore not be called on them.
	files []*Pending

	// dirs has, for each directory, the entry that owns its descriptor.
	dirs map[dirID]*entry
}

// A dirID identifies a directory, by whichever path it was reached.
type dirID struct {
	device uint64
	inode  uint64
}

// Add is like [WriteFunc], but leaves the rename to Commit. It describes the file as it will be after Commit.
func (b *Batch) Add(path string, options Options, write func(*os.File) error) (info fs.FileInfo, err error) {
	pending, err := Begin(path, options)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			pending.Close()
		}
	}()

	if err := write(pending.File); err != nil {
		return nil, err
	}
	if err := pending.sync(); err != nil {
		return nil, err
	}
	info, err = pending.File.Stat()
	if err != nil {
		return nil, err
	}
	if err := b.shareDir(pending.target); err != nil {
		return nil, writeError(path, err)
	}
	pending.File.Close() // The file is synced, so closing it cannot lose data.
	b.files = append(b.files, pending)
	return info, nil
}

// shareDir takes over the descriptor of target's directory. If the batch has that directory open already, it closes the new descriptor,
// and lends target the earlier one. Opening the directory again later would let another user redirect the path in between.
func (b *Batch) shareDir(target *entry) error {
	var stat unix.Stat_t
	if err := unix.Fstat(target.dir, &stat); err != nil {
		return err
	}
	id := dirID{device: uint64(stat.Dev), inode: stat.Ino}

	if owner, isOpen := b.dirs[id]; isOpen {
		target.close()
		target.dir = owner.dir
		return nil
	}
	if b.dirs == nil {
		b.dirs = map[dirID]*entry{}
	}
	b.dirs[id] = target
	return nil
}

// Commit gives the files their final names, in the order in which they were added. When it returns nil, the changes survive a crash.
// After an error, the files before the one that has failed are replaced.
func (b *Batch) Commit() error {
	for _, pending := range b.files {
		if err := pending.publish(); err != nil {
			return writeError(pending.target.path(), err)
		}
	}
	for _, owner := range b.dirs {
		if err := owner.syncDir(); err != nil {
			return fmt.Errorf("sync the directory of %s: %w", owner.path(), err)
		}
	}
	return nil
}

// Close removes the temporary files that Commit has not renamed, and releases the descriptors. The batch is then empty.
func (b *Batch) Close() {
	for _, pending := range b.files {
		pending.removeTemp()
	}
	for _, owner := range b.dirs {
		owner.close()
	}
	*b = Batch{}
}

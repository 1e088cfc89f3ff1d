package chaos

import (
	"context"
	"fmt"
	"io"
	"log"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"postraft/cmd/internal/kit"
)

const slowSync = 300 * time.Millisecond

// A diskBehavior says how a disk misbehaves. The zero value is a healthy disk.
type diskBehavior struct {
	write    syscall.Errno // error of each write and each change of names; 0: they succeed
	sync     syscall.Errno // error of each fsync; 0: they succeed
	forget   bool          // data of a failed fsync is not written by the next fsync either
	full     bool          // no file can grow, and no file can be created
	failing  float64       // which part of the writes and fsyncs fails, from 0 to 1; 0 means all
	syncTime time.Duration // an fsync takes a random time up to this
	slow     bool          // each fsync takes slowSync
	hang     bool          // fsyncs wait until the behavior changes
}

// A disk is a FUSE file system for the data directory of a node. It is mounted in the namespace of its sandbox. It passes
// operations on to the directory image.live, unless its behavior says that they fail.
type disk struct {
	dir     string // the mount point
	image   *image
	sandbox *kit.Thread
	server  *fuse.Server
	root    *diskNode
	reads   atomic.Int64 // how many reads the page cache could not serve

	mu       sync.Mutex
	behavior diskBehavior
	changed  chan struct{} // closed and replaced when behavior changes
}

func newDisk(k *kit.Thread, dir string) (*disk, error) {
	im, err := newImage(filepath.Join(dir, "disk"))
	if err != nil {
		return nil, err
	}
	d := &disk{dir: filepath.Join(dir, "data"), image: im, sandbox: k, changed: make(chan struct{})}
	if err := os.MkdirAll(d.dir, 0o700); err != nil {
		return nil, err
	}
	return d, d.mount()
}

func (d *disk) mount() error {
	second := time.Second
	return d.sandbox.Do(func() error {
		root, err := fs.NewLoopbackRoot(d.image.live)
		if err != nil {
			return err
		}
		d.root = &diskNode{LoopbackNode: root.(*fs.LoopbackNode), disk: d}
		d.server, err = fs.Mount(d.dir, d.root, &fs.Options{
			EntryTimeout: &second, AttrTimeout: &second,
			MountOptions: fuse.MountOptions{
				DirectMountStrict: true, DisableXAttrs: true, FsName: "chaos", Name: "chaos",
				Logger: log.New(io.Discard, "", 0),
				// By default, the kernel drops a file's pages when its modification time changes. A read can then cache a page as
				// it was before a write that is under way. All changes pass through the mount, so the pages may stay.
				ExplicitDataCacheControl: true,
			},
		})
		if err != nil {
			return fmt.Errorf("mount %s: %w", d.dir, err)
		}
		// An agent must not inherit /dev/fuse: after an interrupted run, it would wait for its disk for ever.
		unix.CloseRange(3, math.MaxUint32, unix.CLOSE_RANGE_CLOEXEC) // Linux before 5.11 cannot do that
		return nil
	})
}

func (d *disk) unmount() error {
	d.setBehavior(diskBehavior{})
	err := d.sandbox.Do(d.server.Unmount)
	if err != nil {
		return fmt.Errorf("unmount %s: %w", d.dir, err)
	}
	return nil
}

// dropCache makes the kernel read all files again. No process may use the disk meanwhile.
//
// With FUSE, Linux can keep the data of a write in its page cache although the write has failed, or its process was killed first. A real
// file system never shows such data, and then takes it back.
func (d *disk) dropCache() {
	dropCacheBelow(d.root.EmbeddedInode())
}

func dropCacheBelow(dir *fs.Inode) {
	for _, child := range dir.Children() {
		if child.IsDir() {
			dropCacheBelow(child)
			continue
		}
		child.NotifyContent(0, 0) // The size 0 means the whole file. The call fails only if the kernel has forgotten the file.
	}
}

// setBehavior sets the behavior. It ends the wait of fsyncs that hang.
func (d *disk) setBehavior(a diskBehavior) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.behavior = a
	close(d.changed)
	d.changed = make(chan struct{})
}

func (d *disk) state() (diskBehavior, <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.behavior, d.changed
}

// powerCut undoes changes that were not fsynced, wipe removes everything. No process may use the disk meanwhile.
func (d *disk) powerCut(r *rand.Rand) (account string, err error) {
	return account, d.offline(func() (err error) {
		account, err = d.image.powerCut(r)
		return err
	})
}

func (d *disk) wipe() error { return d.offline(d.image.wipe) }

// offline calls change while the disk is not mounted, so that the kernel has no old data in its cache.
func (d *disk) offline(change func() error) error {
	if err := d.unmount(); err != nil {
		return err
	}
	if err := change(); err != nil {
		return err
	}
	return d.mount()
}

// chance reports whether this call fails, if only a part of the calls does.
func (a *diskBehavior) chance() bool { return a.failing == 0 || rand.Float64() < a.failing }

// refuses returns the error of a write, 0 if it succeeds. grows says that the write needs more space.
func (d *disk) refuses(grows bool) syscall.Errno {
	a, _ := d.state()
	switch {
	case a.write != 0 && a.chance():
		return a.write
	case a.full && grows:
		return syscall.ENOSPC
	}
	return 0
}

// fsync syncs a file or directory, as the behavior says.
func (d *disk) fsync(fd int, dir bool) syscall.Errno {
	b, err := d.image.begin(fd, dir)
	if err != nil {
		return fs.ToErrno(err)
	}
	a, changed := d.state()
	switch {
	case a.hang:
		<-changed
	case a.slow:
		time.Sleep(slowSync)
	case a.syncTime > 0:
		select {
		case <-time.After(rand.N(a.syncTime)):
		case <-changed:
		}
	default:
		time.Sleep(rand.N(2 * time.Millisecond)) // as on a real disk
	}
	if a, _ := d.state(); a.sync != 0 && a.chance() {
		if a.forget {
			d.image.fail(b)
		}
		return a.sync
	}
	d.image.end(b)
	return 0
}

// A diskNode is a file or directory of a disk. Operations without a method here go to the directory image.live unchanged.
type diskNode struct {
	*fs.LoopbackNode
	disk *disk
}

var (
	_ fs.NodeWrapChilder    = (*diskNode)(nil)
	_ fs.NodeCreater        = (*diskNode)(nil)
	_ fs.NodeOpener         = (*diskNode)(nil)
	_ fs.NodeMkdirer        = (*diskNode)(nil)
	_ fs.NodeUnlinker       = (*diskNode)(nil)
	_ fs.NodeRmdirer        = (*diskNode)(nil)
	_ fs.NodeRenamer        = (*diskNode)(nil)
	_ fs.NodeSetattrer      = (*diskNode)(nil)
	_ fs.NodeFsyncer        = (*diskNode)(nil)
	_ fs.NodeOpendirHandler = (*diskNode)(nil)
	_ fs.FileFsyncdirer     = (*diskDir)(nil)
)

// WrapChild implements fs.NodeWrapChilder.
func (n *diskNode) WrapChild(_ context.Context, ops fs.InodeEmbedder) fs.InodeEmbedder {
	return &diskNode{ops.(*fs.LoopbackNode), n.disk}
}

func (n *diskNode) path(names ...string) string {
	return filepath.Join(append([]string{n.disk.image.live, n.Path(nil)}, names...)...)
}

// Create implements fs.NodeCreater.
func (n *diskNode) Create(ctx context.Context, name string, flags, mode uint32,
	out *fuse.EntryOut) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	im, path := n.disk.image, n.path(name)
	im.mu.Lock()
	defer im.mu.Unlock()
	var before syscall.Stat_t
	if syscall.Lstat(path, &before) == nil {
		return nil, nil, 0, syscall.EEXIST // the kernel would have opened it
	}
	if errno := n.disk.refuses(true); errno != 0 {
		return nil, nil, 0, errno
	}
	flags = flags&^(syscall.O_ACCMODE|syscall.O_TRUNC|syscall.O_APPEND) | syscall.O_RDWR
	inode, other, fuseFlags, errno := n.LoopbackNode.Create(ctx, name, flags, mode, out)
	if errno != 0 {
		return nil, nil, 0, errno
	}
	other.(fs.FileReleaser).Release(ctx)
	f, errno := openFile(n.disk, path)
	if errno != 0 {
		return nil, nil, 0, errno
	}
	im.addName(fileInode(f), func() error { return os.RemoveAll(path) })
	return inode, f, fuseFlags | fuse.FOPEN_KEEP_CACHE, 0
}

// Open implements fs.NodeOpener.
func (n *diskNode) Open(_ context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	f, errno := openFile(n.disk, n.path())
	if errno == 0 && flags&syscall.O_TRUNC != 0 {
		errno = f.resize(0)
	}
	if errno != 0 {
		return nil, 0, errno
	}
	return f, fuse.FOPEN_KEEP_CACHE, 0
}

// Mkdir implements fs.NodeMkdirer.
func (n *diskNode) Mkdir(ctx context.Context, name string, mode uint32, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	if errno := n.disk.refuses(true); errno != 0 {
		return nil, errno
	}
	im, path := n.disk.image, n.path(name)
	im.mu.Lock()
	defer im.mu.Unlock()
	inode, errno := n.LoopbackNode.Mkdir(ctx, name, mode, out)
	if errno == 0 {
		im.addName(0, func() error { return os.RemoveAll(path) })
	}
	return inode, errno
}

// Unlink implements fs.NodeUnlinker.
func (n *diskNode) Unlink(_ context.Context, name string) syscall.Errno {
	if errno := n.disk.refuses(false); errno != 0 {
		return errno
	}
	n.disk.image.mu.Lock()
	defer n.disk.image.mu.Unlock()
	return fs.ToErrno(n.disk.image.unlink(n.path(name)))
}

// Rmdir implements fs.NodeRmdirer.
func (n *diskNode) Rmdir(_ context.Context, name string) syscall.Errno {
	if errno := n.disk.refuses(false); errno != 0 {
		return errno
	}
	entries, err := os.ReadDir(n.path(name))
	if err != nil {
		return fs.ToErrno(err)
	}
	if len(entries) > 0 {
		return syscall.ENOTEMPTY
	}
	n.disk.image.mu.Lock()
	defer n.disk.image.mu.Unlock()
	return fs.ToErrno(n.disk.image.unlink(n.path(name)))
}

// Rename implements fs.NodeRenamer.
func (n *diskNode) Rename(_ context.Context, name string, parent fs.InodeEmbedder, newName string, flags uint32) syscall.Errno {
	to, ok := parent.(*diskNode)
	if !ok || flags != 0 {
		return syscall.EINVAL
	}
	if errno := n.disk.refuses(false); errno != 0 {
		return errno
	}
	im, from, target := n.disk.image, n.path(name), to.path(newName)
	im.mu.Lock()
	defer im.mu.Unlock()
	var st, old syscall.Stat_t
	if err := syscall.Lstat(from, &st); err != nil {
		return fs.ToErrno(err)
	}
	if syscall.Lstat(target, &old) == nil {
		if entries, err := os.ReadDir(target); err == nil && len(entries) > 0 {
			return syscall.ENOTEMPTY
		}
		// The target is replaced. This must be one change in the list, so that a power cut cannot keep only half of it.
		if err := im.unlink(target); err != nil {
			return fs.ToErrno(err)
		}
		unlinked := im.names[len(im.names)-1]
		im.names = im.names[:len(im.names)-1]
		if err := os.Rename(from, target); err != nil {
			return fs.ToErrno(err)
		}
		im.names = append(im.names, rename{inode: st.Ino, keep: unlinked.keep, undo: func() error {
			if err := os.Rename(target, from); err != nil {
				return err
			}
			return unlinked.undo()
		}})
		return 0
	}
	if err := os.Rename(from, target); err != nil {
		return fs.ToErrno(err)
	}
	im.addName(st.Ino, func() error { return os.Rename(target, from) })
	return 0
}

// Setattr implements fs.NodeSetattrer.
func (n *diskNode) Setattr(ctx context.Context, fh fs.FileHandle, in *fuse.SetAttrIn, out *fuse.AttrOut) syscall.Errno {
	if size, ok := in.GetSize(); ok {
		f, isFile := fh.(*diskFile)
		if !isFile {
			var errno syscall.Errno
			if f, errno = openFile(n.disk, n.path()); errno != 0 {
				return errno
			}
			defer f.Release(ctx)
		}
		if errno := f.resize(int64(size)); errno != 0 {
			return errno
		}
		in.Valid &^= fuse.FATTR_SIZE
	}
	return n.LoopbackNode.Setattr(ctx, nil, in, out)
}

// Fsync implements fs.NodeFsyncer, for files.
func (n *diskNode) Fsync(_ context.Context, fh fs.FileHandle, _ uint32) syscall.Errno {
	f, ok := fh.(*diskFile)
	if !ok {
		return syscall.EINVAL
	}
	return n.disk.fsync(f.fd, false)
}

// A diskDir is an open directory of a disk. Only its fsync differs from that of image.live.
type diskDir struct {
	fs.FileReaddirenter
	fs.FileSeekdirer
	fs.FileReleasedirer
	node *diskNode
}

// OpendirHandle implements fs.NodeOpendirHandler.
func (n *diskNode) OpendirHandle(ctx context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	below, out, errno := n.LoopbackNode.OpendirHandle(ctx, flags)
	if errno != 0 {
		return nil, 0, errno
	}
	return &diskDir{below.(fs.FileReaddirenter), below.(fs.FileSeekdirer), below.(fs.FileReleasedirer), n}, out, 0
}

// Fsyncdir implements fs.FileFsyncdirer.
func (d *diskDir) Fsyncdir(context.Context, uint32) syscall.Errno {
	dir, err := os.Open(d.node.path())
	if err != nil {
		return fs.ToErrno(err)
	}
	defer dir.Close()
	return d.node.disk.fsync(int(dir.Fd()), true)
}

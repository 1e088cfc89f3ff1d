package chaos

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// An image is a directory tree that can undo what would not survive a power cut. The tree itself always has the newest data. The
// image records how to undo these changes:
//
//   - writes to a file since its last fsync, unless they are older than half a minute (writeBack)
//   - changes of names since the last fsync of a directory
//
// Changes of names survive as on a journaling file system, in their order. An fsync of a directory keeps all earlier ones. An
// fsync of a file keeps those up to the one that gave the file its name.
type image struct {
	live, unlinkedDir string // directories: the tree, and unlinked files that a power cut can restore

	mu            sync.Mutex
	unlinkedCount int                 // number of files that were moved to unlinkedDir
	files         map[uint64]*pending // files with writes that are not on disk, by inode
	names         []rename            // changes of names that are not on disk, in order
	synced        int                 // how many earlier changes of names are on disk
}

// pending has the writes to a file that are not on disk yet. fd belongs to the image.
type pending struct {
	fd     int
	writes []change
	before int // how many earlier writes are on disk and were removed from writes
}

// setState sets the state of those of the first n writes that are still waiting.
func (p *pending) setState(n, state int) {
	for i := range max(n, 0) {
		if p.writes[i].state == waiting {
			p.writes[i].state = state
		}
	}
}

// A change is a write to a file. If new is nil, it sets the size of the file.
type change struct {
	offset   int64
	old, new []byte // old is the data that new replaces
	before   int64  // size of the file before the change
	size     int64  // new size, if new is nil
	at       time.Time
	state    int // waiting, lost or safe
}

// States of a write.
const (
	waiting = iota // not on disk yet
	lost           // its fsync failed, and later ones do not write it either, because the kernel believes that it is written
	safe           // on disk
)

// A rename is a change of names: a file or directory was created, renamed or unlinked.
type rename struct {
	inode uint64 // of the file that got a name; 0 if a name was removed
	undo  func() error
	keep  func() // called when the change is on disk; may be nil
}

func newImage(dir string) (*image, error) {
	im := &image{live: filepath.Join(dir, "live"), unlinkedDir: filepath.Join(dir, "grave"), files: map[uint64]*pending{}}
	for _, d := range []string{im.live, im.unlinkedDir} {
		if err := os.MkdirAll(d, 0o700); err != nil {
			return nil, err
		}
	}
	return im, nil
}

// willWrite records a write before it is made. The caller holds mu.
func (im *image) willWrite(fd int, offset int64, data []byte) error {
	p, st, err := im.pendingOf(fd)
	if err != nil {
		return err
	}
	c := change{offset: offset, new: append([]byte{}, data...), before: st.Size, at: time.Now()}
	if n := min(st.Size-offset, int64(len(data))); n > 0 {
		c.old = make([]byte, n)
		if got, err := unix.Pread(fd, c.old, offset); err != nil || int64(got) != n {
			return fmt.Errorf("read what a write replaces: %d of %d bytes, %w", got, n, err)
		}
	}
	p.writes = append(p.writes, c)
	return nil
}

// willResize records a change of the size before it is made. The caller holds mu.
func (im *image) willResize(fd int, size int64) error {
	p, st, err := im.pendingOf(fd)
	if err != nil || st.Size == size {
		return err
	}
	c := change{offset: size, before: st.Size, size: size, at: time.Now()}
	if n := st.Size - size; n > 0 {
		c.old = make([]byte, n)
		if got, err := unix.Pread(fd, c.old, size); err != nil || int64(got) != n {
			return fmt.Errorf("read what is cut off: %d of %d bytes, %w", got, n, err)
		}
	}
	p.writes = append(p.writes, c)
	return nil
}

func (im *image) pendingOf(fd int) (*pending, unix.Stat_t, error) {
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return nil, st, err
	}
	p := im.files[st.Ino]
	if p == nil {
		own, err := unix.Dup(fd)
		if err != nil {
			return nil, st, err
		}
		unix.CloseOnExec(own)
		p = &pending{fd: own}
		im.files[st.Ino] = p
	}
	return p, st, nil
}

// A barrier is the state of an image when an fsync began. The fsync does not cover later changes.
type barrier struct {
	inode   uint64
	pending *pending
	writes  int
	names   int
}

// begin is called when an fsync of a file or directory begins. If it succeeds, end is called.
func (im *image) begin(fd int, dir bool) (barrier, error) {
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return barrier{}, err
	}
	im.mu.Lock()
	defer im.mu.Unlock()
	b := barrier{inode: st.Ino, names: im.synced}
	if p := im.files[st.Ino]; p != nil {
		b.pending, b.writes = p, p.before+len(p.writes)
	}
	for i, r := range im.names {
		if dir || r.inode == st.Ino {
			b.names = im.synced + i + 1
		}
	}
	return b, nil
}

func (im *image) end(b barrier) {
	im.mu.Lock()
	defer im.mu.Unlock()
	if p := im.files[b.inode]; p != nil && p == b.pending {
		im.keepWrites(b.inode, p, b.writes-p.before)
	}
	im.keepNames(b.names - im.synced)
}

// writeBack counts all writes older than age as on disk, because the kernel writes them without an fsync.
func (im *image) writeBack(age time.Duration) {
	im.mu.Lock()
	defer im.mu.Unlock()
	for inode, p := range im.files {
		old := 0
		for old < len(p.writes) && time.Since(p.writes[old].at) > age {
			old++
		}
		im.keepWrites(inode, p, old)
	}
}

// fail is called instead of end if an fsync has failed and later fsyncs must not write its data either.
func (im *image) fail(b barrier) {
	im.mu.Lock()
	defer im.mu.Unlock()
	if p := im.files[b.inode]; p != nil && p == b.pending {
		p.setState(b.writes-p.before, lost)
	}
}

// keepWrites records that the first n writes are on disk, except those that are lost.
func (im *image) keepWrites(inode uint64, p *pending, n int) {
	p.setState(n, safe)
	n = 0
	for n < len(p.writes) && p.writes[n].state == safe {
		n++
	}
	p.writes, p.before = p.writes[n:], p.before+n
	if len(p.writes) == 0 {
		unix.Close(p.fd)
		delete(im.files, inode)
	}
}

func (im *image) keepNames(n int) {
	for i := range max(n, 0) {
		if im.names[i].keep != nil {
			im.names[i].keep()
		}
		im.synced++
	}
	im.names = im.names[max(n, 0):]
}

// addName records that a file or directory got a name. The caller holds mu.
func (im *image) addName(inode uint64, undo func() error) {
	im.names = append(im.names, rename{inode: inode, undo: undo})
}

// unlink removes a name. It moves the file to unlinkedDir, so that a power cut can bring it back. The caller holds mu.
func (im *image) unlink(path string) error {
	im.unlinkedCount++
	saved := filepath.Join(im.unlinkedDir, fmt.Sprint(im.unlinkedCount))
	if err := os.Rename(path, saved); err != nil {
		return err
	}
	im.names = append(im.names, rename{undo: func() error { return os.Rename(saved, path) }, keep: func() { os.RemoveAll(saved) }})
	return nil
}

// keepingNothing returns random numbers with which powerCut keeps none of the changes that it may undo.
func keepingNothing() *rand.Rand {
	for seed := uint64(0); ; seed++ {
		if rand.New(rand.NewPCG(seed, 0)).IntN(5) <= 1 {
			return rand.New(rand.NewPCG(seed, 0))
		}
	}
}

// powerCut undoes the changes that are not on disk, but keeps a random part of them. Nothing may use the tree meanwhile.
// account says how many changes there were, and how many survive.
func (im *image) powerCut(r *rand.Rand) (account string, err error) {
	im.mu.Lock()
	defer im.mu.Unlock()
	mode := []string{"nothing", "nothing", "a prefix", "a prefix", "any part"}[r.IntN(5)]
	names, writes, kept := len(im.names), 0, 0
	keepNames := 0
	if mode != "nothing" {
		keepNames = r.IntN(names + 1)
	}
	for i := names - 1; i >= keepNames; i-- {
		if err := im.names[i].undo(); err != nil {
			return "", fmt.Errorf("undo a change of names: %w", err)
		}
	}
	im.names = im.names[:keepNames]
	im.keepNames(keepNames)
	for inode, p := range im.files {
		for i := len(p.writes) - 1; i >= 0; i-- {
			if err := p.writes[i].revert(p.fd); err != nil {
				return "", fmt.Errorf("undo a write: %w", err)
			}
		}
		until := r.IntN(len(p.writes) + 1)
		for i, c := range p.writes {
			part := 1.0
			if c.state != safe {
				writes++
			}
			switch {
			case c.state == safe:
			case mode == "nothing" || mode == "a prefix" && i > until:
				continue
			case mode == "a prefix" && i == until:
				part = r.Float64()
			case mode == "any part":
				part = r.Float64() * 1.5
				if part < 0.25 {
					continue
				}
			}
			if c.state != safe {
				kept++
			}
			if err := c.repeat(p.fd, part); err != nil {
				return "", fmt.Errorf("keep a write: %w", err)
			}
		}
		unix.Close(p.fd)
		delete(im.files, inode)
	}
	return fmt.Sprintf("of %d writes in %d names not on disk %s survives: %d, %d", writes, names, mode, kept, keepNames), nil
}

// revert undoes a change. All later changes must have been undone before.
func (c *change) revert(fd int) error {
	if len(c.old) > 0 {
		if _, err := unix.Pwrite(fd, c.old, c.offset); err != nil {
			return err
		}
	}
	return unix.Ftruncate(fd, c.before)
}

// repeat makes a change again. With a part below 1, it writes only the beginning of the data.
func (c *change) repeat(fd int, part float64) error {
	if c.new == nil {
		return unix.Ftruncate(fd, c.size)
	}
	data := c.new
	if part < 1 {
		data = data[:int(part*float64(len(data)))]
	}
	_, err := unix.Pwrite(fd, data, c.offset)
	return err
}

// wipe empties the disk. Nothing may use the tree meanwhile.
func (im *image) wipe() error {
	im.mu.Lock()
	defer im.mu.Unlock()
	for inode, p := range im.files {
		unix.Close(p.fd)
		delete(im.files, inode)
	}
	im.names = nil
	for _, d := range []string{im.live, im.unlinkedDir} {
		if err := os.RemoveAll(d); err != nil {
			return err
		}
		if err := os.MkdirAll(d, 0o700); err != nil {
			return err
		}
	}
	return nil
}

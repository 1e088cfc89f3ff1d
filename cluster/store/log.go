package store

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft"

	"postraft/cluster/internal/wal"
	"postraft/dict/base/private"
)

// A Log is the raft log. It consists of files, the segments. New entries are appended to the last segment. When that is large
// enough, the next entry begins a new one.
//
// If a write fails, it is repeated at the same place. So a full disk leaves nothing to repair. If the machine crashes during a
// write, the log may end with incomplete entries. They were never acknowledged, and are cut off when the log is opened.
// A damaged entry looks the same, so a node opens its log only after package inspect has ruled out damage.
type Log struct {
	disk *Disk
	dir  string
	opts Options

	writing sync.Mutex // held while the files are changed

	mu       sync.RWMutex  // guards the fields below
	segments []*segment    // in order
	added    chan struct{} // closed and replaced when entries are added
}

// A segment is a file with consecutive entries. Its name is the index of the first one.
type segment struct {
	*os.File
	first   uint64
	offsets []int64 // where each entry begins, and where the last one ends
	stamps  []Stamp // of each entry
}

func (s *segment) last() uint64 { return s.first + uint64(len(s.offsets)) - 2 } // first-1 if there is no entry
func (s *segment) end() int64   { return s.offsets[len(s.offsets)-1] }

// keep forgets all but the first n entries.
func (s *segment) keep(n uint64) { s.offsets, s.stamps = s.offsets[:n+1], s.stamps[:n] }

// findEntries reads the file up to its first invalid entry, and notes the offsets and stamps.
func (s *segment) findEntries() error {
	records, err := wal.ScanPrefix(s.File, s.first)
	for _, record := range records {
		s.offsets = append(s.offsets, record.End)
		s.stamps = append(s.stamps, Stamp{Term: record.Term, Checksum: record.Checksum})
	}
	return err
}

// A Stamp tells an entry of the log from other entries with the same index.
type Stamp struct {
	Term     uint64
	Checksum [4]byte
}

const segmentSize = 16 << 20 // bytes; the last entries may exceed it

// openLog opens the log in dir. applied is the watermark.
func openLog(dir string, opts Options, disk *Disk, applied uint64) (*Log, error) {
	opts.segmentSize = cmp.Or(opts.segmentSize, segmentSize)
	l := &Log{disk: disk, dir: dir, opts: opts, added: make(chan struct{})}
	if err := l.open(applied); err != nil {
		return nil, errors.Join(fmt.Errorf("open log: %w", err), l.close())
	}
	return l, nil
}

func (l *Log) open(applied uint64) error {
	if err := os.MkdirAll(l.dir, 0o700); err != nil {
		return err
	}
	files, err := os.ReadDir(l.dir) // sorted by name
	if err != nil {
		return err
	}
	for _, f := range files {
		if err := l.openSegment(f.Name()); err != nil {
			return err
		}
	}
	s := l.tail()
	if s == nil || s.last() < applied { // if entries that were applied are missing, the files are damaged, and stay as they are
		return nil
	}
	return l.trim(s)
}

// openSegment opens a file of the log and adds it to the segments.
func (l *Log) openSegment(name string) error {
	path := filepath.Join(l.dir, name)
	first, ok := wal.ParseSegmentName(name)
	if !ok {
		return fmt.Errorf("%s is not a log segment", path)
	}
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	s := &segment{File: file, first: first, offsets: []int64{0}}
	if err := s.findEntries(); err != nil || s.end() == 0 { // the process may have ended before it wrote the first entry
		return errors.Join(err, s.Close())
	}
	if last, _ := l.LastIndex(); last > 0 && first != last+1 {
		return errors.Join(fmt.Errorf("%s is %w: entry %d is missing", l.dir, ErrDamaged, last+1), s.Close())
	}
	l.segments = append(l.segments, s)
	return nil
}

// trim deletes what follows the last entry of a segment. It then gives the file its full size, because a write that does not
// change the size is synced faster.
func (l *Log) trim(s *segment) error {
	return errors.Join(s.Truncate(s.end()), s.Truncate(max(s.end(), l.opts.segmentSize)), s.Sync())
}

func (l *Log) close() (err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.segments {
		err = errors.Join(err, s.Close())
	}
	l.segments = nil
	return err
}

// Raft finds this by type assertion. Without it, restoring a snapshot would leave a gap in the log.
var _ raft.MonotonicLogStore = raftLog{}

// IsMonotonic implements raft.MonotonicLogStore: the log must have no gaps.
func (l *Log) IsMonotonic() bool { return true }

// FirstIndex implements raft.LogStore.
func (l *Log) FirstIndex() (uint64, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if len(l.segments) == 0 {
		return 0, nil
	}
	return l.segments[0].first, nil
}

// LastIndex implements raft.LogStore.
func (l *Log) LastIndex() (uint64, error) {
	last, _ := l.Added()
	return last, nil
}

// Added returns the index of the last entry, and a channel that is closed when more entries are added.
func (l *Log) Added() (last uint64, added <-chan struct{}) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if n := len(l.segments); n > 0 {
		last = l.segments[n-1].last()
	}
	return last, l.added
}

// Size returns the size of all entries, in bytes.
func (l *Log) Size() (bytes int64) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	for _, s := range l.segments {
		bytes += s.end()
	}
	return bytes
}

// GetLog implements raft.LogStore. If the entry on disk is damaged, the error is ErrDamaged.
func (l *Log) GetLog(index uint64, log *raft.Log) error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	for _, s := range l.segments {
		if index < s.first || index > s.last() {
			continue
		}
		i := index - s.first
		b := make([]byte, s.offsets[i+1]-s.offsets[i])
		_, err := s.ReadAt(b, s.offsets[i])
		if err != nil && !errors.Is(err, io.EOF) {
			return fmt.Errorf("read entry %d of the log: %w", index, err)
		}
		decoded, ok := wal.Decode(b, index)
		if !ok {
			return fmt.Errorf("entry %d of the log in %s is %w: checksum mismatch", index, l.dir, ErrDamaged)
		}
		*log = decoded
		return nil
	}
	return raft.ErrLogNotFound
}

// Stamp returns the stamp of an entry, if the log has the entry. It does not read the disk.
func (l *Log) Stamp(index uint64) (stamp Stamp, ok bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	for _, s := range l.segments {
		if s.first <= index && index <= s.last() {
			return s.stamps[index-s.first], true
		}
	}
	return Stamp{}, false
}

// StoreLog implements raft.LogStore.
func (l *Log) StoreLog(log *raft.Log) error { return l.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore. It waits while the disk fails.
func (l *Log) StoreLogs(logs []*raft.Log) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	s := l.tail()
	if s != nil && logs[0].Index != s.last()+1 {
		return fmt.Errorf("entry %d cannot follow entry %d in the log", logs[0].Index, s.last())
	}
	if s == nil || s.end() >= l.opts.segmentSize {
		var err error
		if s, err = l.addSegment(logs[0].Index); err != nil {
			return err
		}
	}
	var b []byte
	offsets, stamps := s.offsets, s.stamps
	for _, log := range logs {
		start := len(b)
		b = wal.Append(b, log)
		stamps = append(stamps, Stamp{log.Term, [4]byte(b[start:])})
		offsets = append(offsets, s.end()+int64(len(b)))
	}
	if err := l.retry("write log", func() error {
		if _, err := s.WriteAt(b, s.end()); err != nil {
			return err
		}
		return s.Sync()
	}); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s.offsets, s.stamps = offsets, stamps
	close(l.added)
	l.added = make(chan struct{})
	return nil
}

// retry calls write until it no longer fails because of the disk.
func (l *Log) retry(what string, write func() error) error {
	return l.disk.retry(what, withFault(l.opts.LogFault, write))
}

// tail returns the last segment, or nil if there is none.
func (l *Log) tail() *segment {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if len(l.segments) == 0 {
		return nil
	}
	return l.segments[len(l.segments)-1]
}

// addSegment begins a segment. The name of its file is on disk before any entry is.
func (l *Log) addSegment(first uint64) (*segment, error) {
	s := &segment{first: first, offsets: []int64{0}}
	err := l.retry("create log segment", func() (err error) {
		path := filepath.Join(l.dir, wal.SegmentName(first))
		if s.File, err = os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600); err != nil {
			return err
		}
		if err = errors.Join(l.trim(s), private.SyncDir(l.dir)); err != nil {
			s.Close()
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.segments = append(l.segments, s)
	return s, nil
}

// DeleteRange implements raft.LogStore. It waits while the disk fails. An entry at the beginning of the log is deleted only when
// its whole segment is.
func (l *Log) DeleteRange(low, high uint64) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	for s := l.forget(low, high); s != nil; s = l.forget(low, high) {
		if err := l.retry("truncate log", func() error { return l.cutFile(s) }); err != nil {
			return err
		}
	}
	return nil
}

// forget removes entries from memory that are to be deleted: those in the last segment, or else the whole first segment. It
// returns the segment, or nil if there is nothing to delete. The caller must call cutFile before it calls forget again, so that
// a crash never leaves a gap between the files.
func (l *Log) forget(low, high uint64) *segment {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := len(l.segments)
	if n == 0 {
		return nil
	}
	if s := l.segments[n-1]; low <= s.last() && s.last() <= high {
		s.keep(max(low, s.first) - s.first)
		if s.end() == 0 {
			l.segments = l.segments[:n-1]
		}
		return s
	}
	if s := l.segments[0]; low <= s.first && s.last() <= high {
		s.keep(0)
		l.segments = l.segments[1:]
		return s
	}
	return nil
}

// cutFile deletes from the file of a segment what is not in memory, or removes the file if there are no entries.
func (l *Log) cutFile(s *segment) error {
	if s.end() > 0 {
		return l.trim(s)
	}
	s.Close()
	if err := os.Remove(s.Name()); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return private.SyncDir(l.dir)
}

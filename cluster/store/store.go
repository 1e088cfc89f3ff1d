// Package store opens what a node keeps on disk for raft: the log, the term and vote, the snapshots, and the watermark of
// applied entries.
package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"

	"postraft/cluster/internal/diskread"
)

// ErrInUse says that another process has the stores open.
var ErrInUse = errors.New("another agent uses this data directory")

// Stores are the open stores of one data directory.
type Stores struct {
	Log       *Log
	Stable    raft.StableStore
	Snapshots *Snapshots
	Watermark *Watermark
	Disk      *Disk

	closers []func() error
}

// Options configure the stores.
type Options struct {
	LogFault  func() error // for tests: called before each write of the log, which fails with its error; nil is none
	TermFault func() error // for tests: like LogFault, for the writes of raft's term and vote

	segmentSize int64 // of the log, in bytes; 0 is the default
}

// Open opens the stores in dir, and creates those that do not exist. Only one process can open them at a time. Open
// finishes an interrupted recovery, so the server id must be read afterwards. events receives the messages about the disk.
func Open(dir string, opts Options, logger hclog.Logger, events *slog.Logger) (s *Stores, err error) {
	s = &Stores{Disk: newDisk(dir, events)}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Close())
		}
	}()
	stablePath := filepath.Join(dir, VoteFile)
	db, err := boltdb.New(boltdb.Options{Path: stablePath, BoltOptions: &bbolt.Options{Timeout: openTimeout}})
	if errors.Is(err, berrors.ErrTimeout) {
		return s, fmt.Errorf("open %s: %w", stablePath, ErrInUse)
	}
	if err != nil {
		return s, fmt.Errorf("open %s: %w", stablePath, err)
	}
	s.closers = append(s.closers, db.Close)
	s.Stable = &stable{StableStore: db, disk: s.Disk, fault: opts.TermFault}
	s.Watermark, err = openWatermark(filepath.Join(dir, WatermarkFile), s.Disk)
	if err != nil {
		return s, err
	}
	s.closers = append(s.closers, s.Watermark.close)
	s.Log, err = openLog(filepath.Join(dir, LogDir), opts, s.Disk, s.Watermark.Index())
	if err != nil {
		return s, err
	}
	s.closers = append(s.closers, s.Log.close)
	s.Snapshots = &Snapshots{Disk: newDisk(dir, events), dir: filepath.Join(dir, SnapshotDir)}
	if err := s.Snapshots.open(logger.Named("snapshot")); err != nil {
		return s, fmt.Errorf("open snapshots in %s: %w", dir, err)
	}
	return s, Dir(dir).FinishRecovery(s.Snapshots)
}

// Interrupt makes writes that wait for a failing disk return, so that raft can shut down.
func (s *Stores) Interrupt() { s.Disk.cancel() }

// Close closes all stores. Raft must have ended before.
func (s *Stores) Close() (err error) {
	s.Interrupt()
	for _, closeStore := range slices.Backward(s.closers) {
		err = errors.Join(err, closeStore())
	}
	s.closers = nil
	return err
}

// openTimeout is how long Open waits for another process that has the stores open.
const openTimeout = 2 * time.Second

// A Watermark stores the highest index that the node has applied. Raft does not store it. A node that restarts without a
// leader needs it to know which entries of its log are certainly committed.
//
// The file contains the index and its CRC-32. It is written without a sync. If the process crashes, nothing is lost. If the
// machine crashes, the watermark may be too low. It is never too high, because an entry is on disk before it is applied.
type Watermark struct {
	f     writableFile
	disk  *Disk
	mu    sync.Mutex // held by Raise
	index uint64
}

// A writableFile is an *os.File, except in tests.
type writableFile interface {
	io.WriterAt
	io.Closer
	Sync() error
}

func openWatermark(path string, disk *Disk) (*Watermark, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open watermark: %w", err)
	}
	content := make([]byte, watermarkSize)
	n, _ := f.ReadAt(content, 0) // A watermark that is too low is safe.
	return &Watermark{f: f, disk: disk, index: decodeWatermark(content[:n])}, nil
}

// ReadWatermark returns the watermark without opening the stores. It is 0 if the file is missing or invalid. The error wraps
// ErrDamaged if the file stays unreadable.
func (d Dir) ReadWatermark() (uint64, error) {
	content, err := diskread.Retry(os.ReadFile, d.Path(WatermarkFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}
	return decodeWatermark(content), nil
}

// watermarkSize is the size of the index and its checksum, in bytes.
const watermarkSize = 8 + 4

func decodeWatermark(content []byte) uint64 {
	if len(content) < watermarkSize || binary.LittleEndian.Uint32(content[8:]) != crc32.ChecksumIEEE(content[:8]) {
		return 0
	}
	return binary.LittleEndian.Uint64(content)
}

// Index returns the watermark, 0 if nothing was applied yet. It must not be called at the same time as Raise.
func (w *Watermark) Index() uint64 { return w.index }

// Raise sets the watermark to index, unless it is already higher.
func (w *Watermark) Raise(index uint64) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if index <= w.index {
		return nil
	}
	b := binary.LittleEndian.AppendUint64(nil, index)
	b = binary.LittleEndian.AppendUint32(b, crc32.ChecksumIEEE(b))
	// While this write hangs, the node applies no entries, so it must not lead. A failure is harmless, and a success without a sync says
	// nothing about the disk, so the result is not recorded.
	err := w.disk.watch(func() error {
		_, err := w.f.WriteAt(b, 0)
		return err
	})
	if err != nil {
		return fmt.Errorf("write watermark: %w", err)
	}
	w.index = index
	return nil
}

func (w *Watermark) close() error { return errors.Join(w.f.Sync(), w.f.Close()) }

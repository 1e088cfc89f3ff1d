// Package store opens what a node keeps on disk for raft: the log, the term and vote, the snapshots, and the watermark of
// applied entries.
package store

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"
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

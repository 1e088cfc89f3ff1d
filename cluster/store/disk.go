package store

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"postraft/cluster/internal/diskread"
	"postraft/dict/base/wait"
)

// ErrDamaged says that data on disk is not what was written there, or cannot be read. Trying again may help only in the second
// case, in which the error also wraps syscall.EIO.
var ErrDamaged = diskread.ErrDamaged

// IsIOError reports whether an error comes from a failing disk or a damaged file system. That is EIO, and on Linux also EBADMSG and EUCLEAN.
func IsIOError(err error) bool {
	return diskread.IsIOError(err)
}

var errClosed = errors.New("store is closed")

// SlowestWindow is for how long Health reports a slow write.
const SlowestWindow = 10 * time.Second

// A Disk retries and measures the writes to one data directory.
//
// Raft does not handle a failed write well: it ends the process, or continues with a wrong idea of its log. So Disk repeats
// a failed write until it succeeds. Meanwhile raft waits, lookups continue, and Health returns the error.
//
// The methods may be called from any goroutine.
type Disk struct {
	dir    string
	logger *slog.Logger
	ctx    context.Context // ended by Stores.Interrupt
	cancel context.CancelFunc

	mu     sync.Mutex              // guards the fields below
	health Health                  // as of the latest finished write
	slowAt time.Time               // when the slowest write ended
	busy   map[*time.Time]struct{} // start times of unfinished writes
}

// A Health is the current state of the disk.
type Health struct {
	Failing error         // why the latest write failed; nil if it did not
	Since   time.Time     // since when writes have failed
	Latest  time.Time     // when the latest one failed
	Busy    time.Duration // how long the oldest unfinished write has taken so far
	Slowest time.Duration // duration of the slowest write in the last ten seconds
}

func newDisk(dir string, logger *slog.Logger) *Disk {
	d := &Disk{dir: dir, logger: logger, busy: map[*time.Time]struct{}{}}
	d.ctx, d.cancel = context.WithCancel(context.Background())
	return d
}

// Health returns the current state of the disk.
func (d *Disk) Health() Health {
	d.mu.Lock()
	defer d.mu.Unlock()
	h := d.health
	for began := range d.busy {
		h.Busy = max(h.Busy, time.Since(*began))
	}
	if time.Since(d.slowAt) >= SlowestWindow {
		h.Slowest = 0
	}
	return h
}

// retry calls write until it no longer fails because of the disk. It returns other errors at once. If the stores are closed
// meanwhile, it returns errClosed.
func (d *Disk) retry(what string, write func() error) error {
	for pause := 50 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		began := time.Now()
		err := d.watch(write)
		d.recordWrite(began, what, err)
		if !isDiskError(err) {
			return err
		}
		if !wait.Sleep(d.ctx, pause) {
			return errClosed
		}
	}
}

// watch calls write, and lets Health report for how long it has been running.
func (d *Disk) watch(write func() error) error {
	began := time.Now()
	d.mu.Lock()
	d.busy[&began] = struct{}{}
	d.mu.Unlock()

	err := write()

	d.mu.Lock()
	delete(d.busy, &began)
	d.mu.Unlock()
	return err
}

// recordWrite takes the result of a write for Health, and logs when writes begin to fail, and when they succeed again.
func (d *Disk) recordWrite(began time.Time, what string, err error) {
	took := time.Since(began)
	d.mu.Lock()
	defer d.mu.Unlock()
	h := &d.health
	if took >= h.Slowest || time.Since(d.slowAt) >= SlowestWindow {
		h.Slowest, d.slowAt = took, time.Now()
	}
	switch {
	case isDiskError(err):
		h.Latest = time.Now()
		if h.Failing == nil {
			h.Since = h.Latest
			d.logger.Error("disk write failed; retrying until it succeeds", "dir", d.dir, "err", err, "advice", advice(err))
		}
		h.Failing = fmt.Errorf("%s in %s: %w", what, d.dir, err)
	case h.Failing != nil:
		d.logger.Info("disk has recovered", "dir", d.dir, "failed_for", time.Since(h.Since).Round(time.Millisecond))
		h.Failing = nil
	}
}

func isDiskError(err error) bool {
	_, ok := errors.AsType[syscall.Errno](err)
	return ok
}

// IsFull reports whether a write has failed for lack of room.
func IsFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

func advice(err error) string {
	if IsFull(err) {
		return "free some space on the file system; no restart is needed"
	}
	return "check the disk; if it is broken, run \"postraft snapshot save\" to another disk while the agent still runs, and replace the node"
}

// Raft ends the process if a store returns an error. So the stores in this file wait instead: while the disk fails, and, if data
// is damaged, until the stores are closed. If they are closed, they end the calling goroutine, which is one of raft's own.

// ForRaft returns the log for use by raft. It calls onDamage with each ErrDamaged that it finds.
func (l *Log) ForRaft(onDamage func(error)) raft.LogStore { return raftLog{l, onDamage} }

type raftLog struct {
	*Log
	onDamage func(error)
}

// GetLog implements raft.LogStore.
func (l raftLog) GetLog(index uint64, log *raft.Log) error {
	err := l.Log.GetLog(index, log)
	if isDiskError(err) {
		err = l.disk.retry("read log", func() error { return l.Log.GetLog(index, log) })
	}
	if errors.Is(err, ErrDamaged) {
		l.onDamage(err)
		<-l.disk.ctx.Done()
		err = errClosed
	}
	return endIfClosed(err)
}

// stable stores raft's term and vote. Raft writes the term of a vote, and then the candidate. After a crash in between, the
// candidate of an earlier vote would get the new vote, whatever its log lacks. So stable writes the term second.
type stable struct {
	raft.StableStore
	fault    func() error // see Options.TermFault
	disk     *Disk
	voteTerm uint64 // held back; only raft's main loop writes
}

const voteTermKey, voteCandidateKey = "LastVoteTerm", "LastVoteCand" // raft's names

// Set implements raft.StableStore.
func (s *stable) Set(key, value []byte) error {
	if err := s.write(func() error { return s.StableStore.Set(key, value) }); err != nil || string(key) != voteCandidateKey {
		return err
	}
	return s.write(func() error { return s.StableStore.SetUint64([]byte(voteTermKey), s.voteTerm) })
}

// SetUint64 implements raft.StableStore.
func (s *stable) SetUint64(key []byte, value uint64) error {
	if string(key) == voteTermKey {
		s.voteTerm = value
		return nil
	}
	return s.write(func() error { return s.StableStore.SetUint64(key, value) })
}

func (s *stable) write(do func() error) error {
	return endIfClosed(s.disk.retry("write term and vote", withFault(s.fault, do)))
}

// withFault returns a write that first calls the fault of a test, if there is one, and fails with its error.
func withFault(fault, write func() error) func() error {
	if fault == nil {
		return write
	}
	return func() error {
		if err := fault(); err != nil {
			return err
		}
		return write()
	}
}

func endIfClosed(err error) error {
	if errors.Is(err, errClosed) {
		runtime.Goexit()
	}
	return err
}

package store

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"postraft/cluster/internal/wal"
	"postraft/dict/base/testkit"
)

const entrySize = 1000 // bytes of data; segments of the tests hold 17 entries

func entry(i uint64) *raft.Log {
	return &raft.Log{Index: i, Term: i / 10, Type: raft.LogBarrier, Data: bytes.Repeat([]byte{byte(i)}, entrySize),
		AppendedAt: time.Unix(int64(i), 5)}
}

func entries(first, last uint64) (logs []*raft.Log) {
	for i := first; i <= last; i++ {
		logs = append(logs, entry(i))
	}
	return logs
}

// openSmall opens stores whose log has small segments. fault may be nil.
func openSmall(t *testing.T, dir string, fault func() error) *Stores {
	t.Helper()
	s, err := Open(dir, Options{LogFault: fault, segmentSize: 16 << 10}, hclog.NewNullLogger(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

func mustStore(t *testing.T, s *Stores, first, last uint64) {
	t.Helper()
	if err := s.Log.StoreLogs(entries(first, last)); err != nil {
		t.Fatalf("entries %d to %d: %v", first, last, err)
	}
}

// mustHave ensures that the log consists of the entries from first to last, as they were stored. It may have earlier ones.
func mustHave(t *testing.T, s *Stores, first, last uint64) {
	t.Helper()
	if got, _ := s.Log.LastIndex(); got != last {
		t.Fatalf("last entry %d, want %d", got, last)
	}
	if got, _ := s.Log.FirstIndex(); got > first {
		t.Fatalf("first entry %d, want %d", got, first)
	}
	for i := first; i <= last; i++ {
		var got raft.Log
		if err := s.Log.GetLog(i, &got); err != nil {
			t.Fatal(err)
		}
		want := entry(i)
		if got.Index != i || got.Term != want.Term || got.Type != want.Type || !bytes.Equal(got.Data, want.Data) ||
			!got.AppendedAt.Equal(want.AppendedAt) {
			t.Fatalf("entry %d: %+v", i, got)
		}
		if stamp, _ := s.Log.Stamp(i); stamp != (Stamp{want.Term, [4]byte(wal.Append(nil, want))}) {
			t.Fatalf("stamp of entry %d: %v", i, stamp)
		}
	}
	if stamp, ok := s.Log.Stamp(last + 1); ok {
		t.Fatalf("stamp after the last entry: %v", stamp)
	}
	if err := s.Log.GetLog(last+1, new(raft.Log)); !errors.Is(err, raft.ErrLogNotFound) {
		t.Fatalf("entry %d: %v", last+1, err)
	}
}

// tailFile returns the last file of the log.
func tailFile(t *testing.T, dir string) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "wal", "*"))
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	return files[len(files)-1]
}

// TestLog_Delete ensures that entries can be deleted at both ends, and all of them, and that a restart changes nothing.
func TestLog_Delete(t *testing.T) {
	dir := t.TempDir()
	s := openSmall(t, dir, nil)
	for i := uint64(1); i <= 100; i++ {
		mustStore(t, s, i, i)
	}
	for _, step := range []struct{ low, high, first, last uint64 }{
		{1, 50, 51, 100}, {91, 100, 51, 90}, {60, 90, 51, 59}, {1, 59, 0, 0},
	} {
		if err := s.Log.DeleteRange(step.low, step.high); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if step.last > 0 {
				mustHave(t, s, step.first, step.last)
			} else if exists, err := raft.HasExistingState(s.Log, s.Stable, s.Snapshots); exists || err != nil {
				t.Errorf("not empty: %v", err)
			}
			s.Close()
			s = openSmall(t, dir, nil)
		}
	}
	if files, _ := os.ReadDir(filepath.Join(dir, "wal")); len(files) > 0 {
		t.Errorf("files are left: %v", files)
	}
	mustStore(t, s, 1000, 1005) // after a snapshot
	mustHave(t, s, 1000, 1005)
}

// TestLog_Replace ensures that nothing remains of entries that a new leader has replaced.
func TestLog_Replace(t *testing.T) {
	s := openSmall(t, t.TempDir(), nil)
	mustStore(t, s, 1, 3)
	if err := errors.Join(s.Log.StoreLog(&raft.Log{Index: 4, Data: []byte("other")}), s.Log.DeleteRange(4, 4)); err != nil {
		t.Fatal(err)
	}
	mustStore(t, s, 4, 5)
	mustHave(t, s, 1, 5)
}

// TestLog_Crash ensures that a log keeps all entries of earlier writes if the machine crashes during a write, whatever part of
// that is on disk. Afterwards it takes other entries, and has no other after a restart.
func TestLog_Crash(t *testing.T) {
	before := t.TempDir()
	s := openSmall(t, before, nil)
	mustStore(t, s, 1, 10)
	s.Close()
	intact, err := os.ReadFile(tailFile(t, before))
	if err != nil {
		t.Fatal(err)
	}
	s = openSmall(t, before, nil)
	mustStore(t, s, 11, 13)
	s.Close()
	written, err := os.ReadFile(tailFile(t, before))
	if err != nil {
		t.Fatal(err)
	}
	const block = 512 // what a disk writes as a whole
	begin, end := 10*(wal.HeaderSize+entrySize)/block, 13*(wal.HeaderSize+entrySize)/block
	for missing := range 1 << (end - begin + 1) { // a bit for each block of the last write
		content := bytes.Clone(written)
		for i := range end - begin + 1 {
			if missing&(1<<i) != 0 {
				at := (begin + i) * block
				copy(content[at:at+block], intact[at:])
			}
		}
		dir := t.TempDir()
		if err := os.Mkdir(filepath.Join(dir, "wal"), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, "wal", filepath.Base(tailFile(t, before))), content, 0o600); err != nil {
			t.Fatal(err)
		}
		l, err := openLog(filepath.Join(dir, "wal"), Options{segmentSize: 16 << 10}, newDisk("", slog.New(slog.DiscardHandler)), 10)
		if err != nil {
			t.Fatal(err)
		}
		last, _ := l.LastIndex()
		if last < 10 || missing == 0 && last != 13 || missing > 0 && last == 13 {
			t.Fatalf("last entry %d", last)
		}
		s := &Stores{Log: l}
		mustHave(t, s, 1, last)
		mustStore(t, s, last+1, last+1)
		l.close()
		if s.Log, err = openLog(l.dir, l.opts, l.disk, 10); err != nil {
			t.Fatal(err)
		}
		mustHave(t, s, 1, last+1)
		s.Log.close()
	}
}

// TestLog_DiskFails ensures that a write to a disk that fails waits, even if a part of it was written, and succeeds when the disk
// works again. Nothing before it is lost.
func TestLog_DiskFails(t *testing.T) {
	dir := t.TempDir()
	var s *Stores
	var failing atomic.Bool
	s = openSmall(t, dir, func() error {
		if !failing.Load() {
			return nil
		}
		if tail := s.Log.tail(); tail != nil {
			tail.WriteAt(wal.Append(nil, entry(tail.last()+1))[:500], tail.end())
		}
		return syscall.ENOSPC
	})
	for i := uint64(1); i <= 40; i += 5 { // some of them begin a new segment
		failing.Store(true)
		stored := make(chan error, 1)
		go func() { stored <- s.Log.StoreLogs(entries(i, i+4)) }()
		awaitDiskFailure(t, s)
		failing.Store(false)
		if err := <-stored; err != nil || s.Disk.Health().Failing != nil {
			t.Fatal(err, s.Disk.Health())
		}
	}
	mustHave(t, s, 1, 40)
	s.Close()
	mustHave(t, openSmall(t, dir, nil), 1, 40)
}

// TestLog_CutInterrupted ensures that a log without its last entries can be used after a restart if the process ended while they
// were deleted.
func TestLog_CutInterrupted(t *testing.T) {
	for part := range 5 { // files that are changed before the disk fails; there are four
		dir := t.TempDir()
		var writes atomic.Int64
		writes.Store(100)
		s := openSmall(t, dir, func() error {
			if writes.Add(-1) < 0 {
				return syscall.EIO
			}
			return nil
		})
		for i := uint64(1); i <= 50; i++ {
			mustStore(t, s, i, i)
		}
		writes.Store(int64(part))
		cut := make(chan error, 1)
		go func() { cut <- s.Log.DeleteRange(6, 50) }()
		if part < 4 {
			awaitDiskFailure(t, s)
		} else if err := <-cut; err != nil {
			t.Fatal(err)
		}
		s.Close()
		s = openSmall(t, dir, nil)
		last, _ := s.Log.LastIndex()
		if last < 5 || part == 4 && last > 5 {
			t.Errorf("%d files changed: last entry %d", part, last)
		}
		mustHave(t, s, 1, last)
		mustStore(t, s, last+1, last+40)
		mustHave(t, s, 1, last+40)
	}
}

// TestLog_Damaged ensures that damage is noticed: by the next start, or when the entry is read.
func TestLog_Damaged(t *testing.T) {
	dir := t.TempDir()
	s := openSmall(t, dir, nil)
	for i := uint64(1); i <= 50; i++ {
		mustStore(t, s, i, i)
	}
	if err := s.Watermark.Raise(50); err != nil {
		t.Fatal(err)
	}
	flip := func(i uint64) {
		t.Helper()
		for _, segment := range s.Log.segments {
			if segment.first <= i && i <= segment.last() {
				at := segment.offsets[i-segment.first] + wal.HeaderSize
				if _, err := segment.WriteAt([]byte{^byte(i)}, at); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	flip(50)
	if err := s.Log.GetLog(50, new(raft.Log)); !errors.Is(err, ErrDamaged) {
		t.Errorf("read: %v", err)
	}
	damaged := make(chan error)
	go s.Log.ForRaft(func(err error) { damaged <- err }).GetLog(50, new(raft.Log)) // does not return: raft would end the process
	if err := <-damaged; !errors.Is(err, ErrDamaged) {
		t.Errorf("read by raft: %v", err)
	}
	s.Close()

	s = openSmall(t, dir, nil)
	mustHave(t, s, 1, 49) // the node compares that with the watermark
	before, err := os.ReadFile(tailFile(t, dir))
	if err != nil || !bytes.Contains(before, []byte{50, 50, 50, 50}) {
		t.Errorf("the damaged entry was deleted: %v", err)
	}
	flip(10)
	s.Close()
	if _, err := Open(dir, Options{}, hclog.NewNullLogger(), slog.New(slog.DiscardHandler)); !errors.Is(err, ErrDamaged) ||
		!strings.Contains(err.Error(), "entry 10 is missing") {
		t.Errorf("open: %v", err)
	}
}

// TestLog_AtOnce ensures that entries can be read while others are added and deleted.
func TestLog_AtOnce(t *testing.T) {
	s := openSmall(t, t.TempDir(), nil)
	mustStore(t, s, 1, 9)
	var others sync.WaitGroup
	defer others.Wait()
	done := make(chan struct{})
	defer close(done)
	for range 2 {
		others.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
				}
				last, _ := s.Log.Added()
				if err := s.Log.GetLog(last-1, new(raft.Log)); err != nil && !errors.Is(err, raft.ErrLogNotFound) {
					t.Error(err)
					return
				}
			}
		})
	}
	others.Go(func() {
		for {
			select {
			case <-done:
				return
			default:
			}
			first, _ := s.Log.FirstIndex()
			last, _ := s.Log.LastIndex()
			if err := s.Log.DeleteRange(first, last-5); err != nil {
				t.Error(err)
				return
			}
		}
	})
	for i := uint64(10); i <= 200; i += 2 {
		mustStore(t, s, i, i+1)
		if i%10 == 0 {
			if err := s.Log.DeleteRange(i, i+1); err != nil {
				t.Fatal(err)
			}
			mustStore(t, s, i, i+1)
		}
	}
}

// TestStores_Interrupt ensures that writes that wait for a broken disk end when the stores are closed: those of the log with an
// error, those of term and vote with their goroutine.
func TestStores_Interrupt(t *testing.T) {
	s := openSmall(t, t.TempDir(), func() error { return syscall.EIO })
	stored := make(chan error, 1)
	go func() { stored <- s.Log.StoreLog(entry(1)) }()
	awaitDiskFailure(t, s)
	s.Interrupt()
	if err := <-stored; err == nil {
		t.Error("the entry was stored")
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		(&stable{StableStore: failingStable{}, disk: s.Disk}).SetUint64([]byte("term"), 1)
		t.Error("the term was written")
	}()
	<-ended
}

type failingStable struct{ raft.StableStore }

func (failingStable) SetUint64([]byte, uint64) error { return syscall.EIO }

// awaitDiskFailure waits until the store reports that its disk fails.
func awaitDiskFailure(t *testing.T, s *Stores) {
	t.Helper()
	testkit.Within(t, 10*time.Second, "the disk fails", func() error {
		if s.Disk.Health().Failing == nil {
			return errors.New("no failure is reported")
		}
		return nil
	})
}

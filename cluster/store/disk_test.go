package store

import (
	"context"
	"errors"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"postraft/dict/base/wait"
)

// TestStable_Vote ensures that a crash between raft's two writes does not turn an earlier vote into one of the new term.
func TestStable_Vote(t *testing.T) {
	dir, termKey, candidateKey := t.TempDir(), []byte("LastVoteTerm"), []byte("LastVoteCand")
	s := openSmall(t, dir, nil)
	err := errors.Join(s.Stable.SetUint64(termKey, 2), s.Stable.Set(candidateKey, []byte("x")), s.Stable.SetUint64(termKey, 3), s.Close())
	if err != nil {
		t.Fatal(err)
	}
	s = openSmall(t, dir, nil)
	term, _ := s.Stable.GetUint64(termKey)
	if candidate, _ := s.Stable.Get(candidateKey); term != 2 || string(candidate) != "x" {
		t.Errorf("voted for %q in term %d", candidate, term)
	}
}

// A slowFile takes a minute for each write.
type slowFile struct{ writableFile }

func (f slowFile) WriteAt(p []byte, offset int64) (int, error) {
	time.Sleep(time.Minute)
	return f.writableFile.WriteAt(p, offset)
}

// TestWatermark_Hangs ensures that a hung write of the watermark counts as a hung disk, and that its success ends no failure of the log.
func TestWatermark_Hangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openSmall(t, t.TempDir(), nil)
		s.Watermark.f = slowFile{s.Watermark.f}
		raisedCh := make(chan error)
		go func() { raisedCh <- s.Watermark.Raise(1) }()
		time.Sleep(5 * time.Second) // The clock is simulated.
		if busy := s.Disk.Health().Busy; busy != 5*time.Second {
			t.Errorf("the disk has been busy for %v", busy)
		}

		s.Disk.recordWrite(time.Now(), "write log", syscall.ENOSPC)
		err := <-raisedCh
		if health := s.Disk.Health(); err != nil || health.Busy != 0 || health.Failing == nil {
			t.Errorf("after the write: %v, %+v", err, health)
		}
	})
}

// A syncedFile counts its syncs, each of which takes syncTime. Like some file systems, it allows no write meanwhile.
type syncedFile struct {
	writableFile
	syncTime time.Duration
	inUse    wait.Lock

	syncs  atomic.Int64
	onDisk atomic.Uint64 // the watermark that would survive a power cut
}

func observeSyncs(w *Watermark, syncTime time.Duration) *syncedFile {
	f := &syncedFile{writableFile: w.f, syncTime: syncTime, inUse: wait.NewLock()}
	w.f = f
	return f
}

func (f *syncedFile) WriteAt(p []byte, offset int64) (int, error) {
	f.inUse.Acquire(context.Background())
	defer f.inUse.Release()
	return f.writableFile.WriteAt(p, offset)
}

func (f *syncedFile) Sync() error {
	f.inUse.Acquire(context.Background())
	defer f.inUse.Release()
	content, err := os.ReadFile(f.writableFile.(*os.File).Name())
	time.Sleep(f.syncTime)
	f.onDisk.Store(decodeWatermark(content))
	f.syncs.Add(1)
	return err
}

// TestWatermark_Syncs ensures that many changes reach the disk with one sync within a second, and that an idle node syncs nothing.
func TestWatermark_Syncs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := openSmall(t, t.TempDir(), nil).Watermark
		file := observeSyncs(w, time.Millisecond)
		time.Sleep(time.Hour) // The clock is simulated.
		for index := uint64(1); index <= 11; index++ {
			if err := w.Raise(index); err != nil {
				t.Fatal(err)
			}
			time.Sleep(90 * time.Millisecond)
		}
		time.Sleep(20 * time.Millisecond)
		if got := file.onDisk.Load(); got != 11 {
			t.Errorf("after a second, the disk has the watermark %d", got)
		}
		time.Sleep(time.Hour)
		if got := file.syncs.Load(); got != 1 {
			t.Errorf("the file was synced %d times", got)
		}
	})
}

// TestWatermark_SlowSync ensures that a slow sync neither holds up a change nor counts as a hung disk, and that the change is not forgotten.
func TestWatermark_SlowSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openSmall(t, t.TempDir(), nil)
		file := observeSyncs(s.Watermark, time.Minute)
		began := time.Now()
		for index := uint64(1); index <= 3; index++ {
			if err := s.Watermark.Raise(index); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Second) // The clock is simulated.
		}
		if took, busy := time.Since(began), s.Disk.Health().Busy; took != 30*time.Second || busy != 0 {
			t.Errorf("the changes took %v, and the disk has been busy for %v", took, busy)
		}
		time.Sleep(2 * time.Minute)
		if got := file.onDisk.Load(); got != 3 {
			t.Errorf("the disk has the watermark %d", got)
		}
	})
}

// TestWatermark_AfterQuietSync ensures that changes still reach the disk after a sync during which nothing has changed.
func TestWatermark_AfterQuietSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := openSmall(t, t.TempDir(), nil).Watermark
		file := observeSyncs(w, time.Millisecond)
		for index := uint64(1); index <= 3; index++ {
			if err := w.Raise(index); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute) // The clock is simulated.
			if got := file.onDisk.Load(); got != index {
				t.Fatalf("the disk has the watermark %d, want %d", got, index)
			}
		}
	})
}

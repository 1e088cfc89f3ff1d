package store

import (
	"errors"
	"syscall"
	"testing"
	"time"

	"postraft/dict/testkit"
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
	testkit.InBubble(t, func(t *testing.T) {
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

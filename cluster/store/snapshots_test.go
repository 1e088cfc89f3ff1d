package store

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// TestSnapshots_Pauses ensures that a snapshot that fails is not tried again all the time, and that the next one is soon made when
// the disk works again.
func TestSnapshots_Pauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s := open(t, dir)
		defer s.Close()
		create := func() (raft.SnapshotSink, error) { return s.Snapshots.Create(1, 1, 1, raft.Configuration{}, 1, nil) }
		path := filepath.Join(dir, "snapshots")
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, nil, 0o600); err != nil { // not even root can make a snapshot in a file
			t.Fatal(err)
		}
		attempts, latest := 0, time.Time{}
		for range 720 { // an hour
			if _, err := create(); err == nil {
				t.Fatal("there is a snapshot")
			}
			if h := s.Snapshots.Disk.Health(); h.Latest != latest {
				attempts, latest = attempts+1, h.Latest
			}
			time.Sleep(5 * time.Second)
		}
		if attempts < 55 || attempts > 70 {
			t.Errorf("%d attempts within an hour", attempts)
		}
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		if err := os.Mkdir(path, 0o700); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		sink, err := create()
		if err != nil {
			t.Fatal(err)
		}
		if err := sink.Close(); err != nil || s.Snapshots.Disk.Health().Failing != nil {
			t.Errorf("%v, %+v", err, s.Snapshots.Disk.Health())
		}
	})
}

package store

import (
	"os"
	"path/filepath"
	"testing"

	"postraft/dict/base/testkit"
)

// TestLog_NoRoomForZeros ensures that the log takes an entry if the disk has room for it, but not for the zeros after it.
func TestLog_NoRoomForZeros(t *testing.T) {
	disk := testkit.SmallDisk(t, 1<<20)
	s := openSmall(t, disk, nil)
	room := filepath.Join(disk, "room")
	if err := os.WriteFile(room, make([]byte, entrySize), 0o600); err != nil {
		t.Fatal(err)
	}
	testkit.FillDisk(t, filepath.Join(disk, "mail"))
	if err := os.Remove(room); err != nil {
		t.Fatal(err)
	}

	mustStore(t, s, 1, 2)
	mustHave(t, s, 1, 2)
}

// TestLog_FullSegmentHasNoZeros ensures that only the last segment has anything after its entries, as in the logs of earlier releases.
func TestLog_FullSegmentHasNoZeros(t *testing.T) {
	s := openSmall(t, t.TempDir(), nil)
	for i := uint64(1); len(s.Log.segments) < 2; i++ {
		mustStore(t, s, i, i)
	}

	full := s.Log.segments[0]
	info, err := full.Stat()
	if err != nil {
		t.Fatal(err)
	}
	if info.Size() != full.end() {
		t.Errorf("the file has %d bytes, and its entries end at %d", info.Size(), full.end())
	}
}

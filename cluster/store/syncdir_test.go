package store

// The log consists of files, called segments. Syncing a file does not sync its name. Unless the log also syncs its directory, a power cut
// can remove a new segment with acknowledged entries, or bring a deleted one back.

import (
	"os"
	"path/filepath"
	"testing"

	"postraft/cluster/internal/wal"
)

// breakDirectorySync makes each sync of the log's directory fail, while its segments keep working. The kernel cannot
// open "missing/..", but filepath.Join removes those two elements from the path of a segment.
func breakDirectorySync(s *Stores) {
	s.Log.dir += "/missing/.."
	s.Interrupt() // A write now gives up after its first failure, instead of waiting for the disk.
}

// TestLog_SyncsNameOfNewSegment ensures that no entry of a new segment is acknowledged until the directory has been synced.
func TestLog_SyncsNameOfNewSegment(t *testing.T) {
	for name, stored := range map[string]uint64{"first segment": 0, "after a full segment": 17} {
		t.Run(name, func(t *testing.T) {
			s := openSmall(t, t.TempDir(), nil)
			if stored > 0 {
				mustStore(t, s, 1, stored)
			}
			next := stored + 1
			segment := filepath.Join(s.Log.dir, wal.SegmentName(next))
			breakDirectorySync(s)

			if err := s.Log.StoreLog(entry(next)); err == nil {
				t.Error("the entry was acknowledged without a sync of the directory")
			}
			if _, err := os.Stat(segment); err != nil {
				t.Errorf("the segment was not created before the sync: %v", err)
			}
		})
	}
}

// TestLog_SyncsRemovalOfSegment ensures that a segment does not count as deleted until the directory has been synced.
func TestLog_SyncsRemovalOfSegment(t *testing.T) {
	s := openSmall(t, t.TempDir(), nil)
	mustStore(t, s, 1, 17)
	mustStore(t, s, 18, 20)
	breakDirectorySync(s)

	if err := s.Log.DeleteRange(18, 20); err == nil {
		t.Error("the deletion was acknowledged without a sync of the directory")
	}
}

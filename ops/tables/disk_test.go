package tables_test

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/ops/tables"
)

// TestImport_DiskUseLevelsOff ensures that a table which is replaced again and again leaves no more in the data directory than
// ops/docs/limits.md says. The imports write twice as much as the history may keep.
func TestImport_DiskUseLevelsOff(t *testing.T) {
	testkit.Long(t)
	const (
		tableSize   = 5 << 20         // an upper bound
		maxLog      = (32 + 16) << 20 // the file of the last segment has its full size from the start
		maxSnapshot = 3*tableSize + 96<<20
	)
	node := newCluster(t, 1).Nodes[0]
	for round := range 50 {
		entries := generation(80_000, fmt.Sprintf("mailbox.of.round.%d@example.org", round))
		if _, err := importInto(t.Context(), on(node), "t", tables.ImportOptions{}, entries); err != nil {
			t.Fatal(err)
		}
	}

	testkit.Within(t, testkit.LongPatience, "the log and the snapshots are within their limits", func() error {
		for dir, limit := range map[string]int64{"wal": maxLog, "snapshots": 2 * maxSnapshot} {
			size, err := sizeOfDir(filepath.Join(node.Config.DataDir, dir))
			if err != nil {
				return err
			}
			if size > limit {
				return fmt.Errorf("%s takes %d MiB, want at most %d", dir, size>>20, limit>>20)
			}
		}
		return nil
	})
}

func sizeOfDir(dir string) (int64, error) {
	var size int64
	err := filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		size += info.Size()
		return nil
	})
	return size, err
}

package autosave

import (
	"encoding/json"
	"fmt"
	"hash/fnv"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"postraft/fsm"
	"postraft/ops/api"
)

// nameTimeLayout is the format of the UTC time in the name of a snapshot file.
const nameTimeLayout = "20060102T150405Z"

// namePattern matches the results of snapshotName, and captures the time and the fingerprint. Files
// with other names belong to somebody else and are never removed.
var namePattern = regexp.MustCompile(`^postraft-([0-9]{8}T[0-9]{6}Z)-([0-9].*)\.snapshot$`)

type snapshotFile struct {
	path        string
	fingerprint string // see tablesFingerprint

	// savedAt is zero if the name has a time in the future. Such a file was saved while the clock
	// was wrong. It must not delay the next snapshot, and it is the first to be pruned.
	savedAt time.Time
}

func snapshotName(savedAt time.Time, fingerprint string) string {
	return fmt.Sprintf("postraft-%s-%s.snapshot", savedAt.UTC().Format(nameTimeLayout), fingerprint)
}

// tablesFingerprint identifies the state of all tables, in the form INDEX-CHECKSUM. The raft index is that of the last change. The
// checksum covers the names and settings of the tables, and the digests of those that are no caches.
func tablesFingerprint(tables []fsm.TableInfo) string {
	var lastChange uint64
	checksum := fnv.New32a()
	for _, table := range tables {
		lastChange = max(lastChange, table.Version)
		settings, _ := json.Marshal(table.Settings) // cannot fail for this type
		fmt.Fprintf(checksum, "%s %s\n", table.Name, settings)
		if !table.Settings.IsCache() {
			fmt.Fprintln(checksum, table.Digest)
		}
	}
	return fmt.Sprintf("%d-%08x", lastChange, checksum.Sum32())
}

// hasPermanentEntriesOf reports whether two snapshots differ at most in temporary values, caches and notes.
func (f snapshotFile) hasPermanentEntriesOf(other snapshotFile) bool {
	_, checksum, hasChecksum := strings.Cut(f.fingerprint, "-") // The names of the first releases have none.
	_, otherChecksum, _ := strings.Cut(other.fingerprint, "-")
	return hasChecksum && checksum == otherChecksum
}

// newestIntact returns the last of the files that is not damaged, or the zero snapshotFile if there is none.
func newestIntact(files []snapshotFile, verifier *verifier) snapshotFile {
	for _, file := range slices.Backward(files) {
		if !verifier.isDamaged(file.path) {
			return file
		}
	}
	return snapshotFile{}
}

// surplusSnapshots returns the snapshots to remove so that keep remain. files must be sorted, oldest first.
//
// For example, the series A B B B C C, in which equal letters have equal permanent entries, shrinks to A B B C C, A B C C,
// A B C, B C and C. Files that are known to be damaged go first. The newest file always remains.
func surplusSnapshots(files []snapshotFile, keep int, verifier *verifier) []snapshotFile {
	files = slices.Clone(files)
	var surplus []snapshotFile
	for len(files) > keep {
		i := leastValuable(files, verifier)
		surplus = append(surplus, files[i])
		files = slices.Delete(files, i, i+1)
	}
	return surplus
}

// leastValuable returns the index of the snapshot to remove first. files must have at least two.
func leastValuable(files []snapshotFile, verifier *verifier) int {
	if files[0].savedAt.IsZero() {
		return 0
	}
	newest := len(files) - 1
	for i := range newest {
		if verifier.wasDamaged(files[i].path) {
			return i
		}
	}
	for i := 1; i < newest; i++ {
		if !files[i].hasPermanentEntriesOf(files[i-1]) {
			continue
		}
		// A file is redundant only if the other one can still be restored.
		if verifier.isDamaged(files[i-1].path) {
			return i - 1
		}
		return i
	}
	if files[newest-1].hasPermanentEntriesOf(files[newest]) {
		return newest - 1
	}
	return 0
}

// readContent says what a snapshot file has. One that cannot be read has nothing to restore.
func readContent(path string) api.BackupContent {
	file, err := os.Open(path)
	if err != nil {
		return api.NoEntries
	}
	defer file.Close()
	snapshot, err := fsm.ReadSnapshot(file)
	if err != nil {
		return api.NoEntries
	}
	return api.BackupContentOf(snapshot.State.Tables())
}

// listSnapshots returns the automatic snapshots in a directory, oldest first.
func listSnapshots(dir string) ([]snapshotFile, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var files []snapshotFile
	for _, entry := range entries {
		match := namePattern.FindStringSubmatch(entry.Name())
		if match == nil {
			continue
		}
		savedAt, err := time.Parse(nameTimeLayout, match[1])
		if err != nil || savedAt.After(time.Now()) {
			savedAt = time.Time{}
		}
		files = append(files, snapshotFile{
			path:        filepath.Join(dir, entry.Name()),
			fingerprint: match[2],
			savedAt:     savedAt,
		})
	}
	slices.SortStableFunc(files, func(a, b snapshotFile) int {
		return a.savedAt.Compare(b.savedAt)
	})
	return files, nil
}

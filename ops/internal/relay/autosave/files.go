package autosave

import (
	"fmt"
	"hash/fnv"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"postraft/fsm"
)

// nameTimeLayout is the format of the UTC time in the name of a snapshot file.
const nameTimeLayout = "20060102T150405Z"

// namePattern matches the results of snapshotName, and captures the time and the fingerprint. Files
// with other names belong to somebody else and are never removed.
var namePattern = regexp.MustCompile(`^postraft-([0-9]{8}T[0-9]{6}Z)-([0-9].*)\.snapshot$`)

// A snapshotFile is an automatic snapshot in the directory.
type snapshotFile struct {
	path        string
	fingerprint string // see tablesFingerprint

	// savedAt is zero if the name has a time in the future. Such a file was saved while the clock
	// was wrong. It must not delay the next snapshot, and it is the first to be pruned.
	savedAt time.Time
}

// snapshotName returns the file name for a snapshot.
func snapshotName(savedAt time.Time, fingerprint string) string {
	return fmt.Sprintf("postraft-%s-%s.snapshot", savedAt.UTC().Format(nameTimeLayout), fingerprint)
}

// tablesFingerprint identifies the state of all tables. It consists of the raft index of the last
// change, and a checksum of all names and versions, which also changes when a table is dropped.
func tablesFingerprint(tables []fsm.TableInfo) string {
	var lastChange uint64
	checksum := fnv.New32a()
	for _, table := range tables {
		lastChange = max(lastChange, table.Version)
		fmt.Fprintf(checksum, "%s %d\n", table.Name, table.Version)
	}
	return fmt.Sprintf("%d-%08x", lastChange, checksum.Sum32())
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

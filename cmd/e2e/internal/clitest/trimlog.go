package clitest

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"postraft/cluster/store"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TrimLog makes the data directory of a stopped agent small enough for the repository. The files of its Raft log end with megabytes of
// zeros, which are room for more entries.
func TrimLog(t *testing.T, dataDir string) {
	t.Helper()
	const margin = 64 // The last entry may end with zeros too.
	logDir := filepath.Join(dataDir, store.LogDir)
	for _, name := range testkit.ListFiles(t, logDir) {
		path := filepath.Join(logDir, name)
		used := len(bytes.TrimRight(ReadFile(t, path), "\x00"))
		kit.Must(t, os.Truncate(path, int64(used+margin)))
	}
}

package snapshotcmd

import (
	"io"
	"strings"
	"testing"

	"postraft/cmd/internal/cli/app"
	"postraft/ops/api"
)

// TestReadSnapshotFile_Archive ensures that a backup in an archive is not declared worthless, on a terminal or in a log.
func TestReadSnapshotFile_Archive(t *testing.T) {
	zipped := strings.NewReader("PK\x03\x04" + strings.Repeat("\x00", 100))
	_, err := readSnapshotFile(app.New(app.Config{Stdin: zipped, Stdout: io.Discard, Stderr: io.Discard}), "-")
	if err == nil {
		t.Fatal("the file was accepted")
	}
	described := api.ForOperator(err)
	if !strings.Contains(described.Next, "unpack it") || !strings.Contains(described.Summary.Hint, "unpack it") {
		t.Errorf("got %+v, want the advice to unpack the file", described)
	}
}

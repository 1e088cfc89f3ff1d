package snapshotcmd

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"testing"

	"postraft/cluster/clustertest"
	"postraft/cmd/internal/cli/app"
	"postraft/ops/api"
)

func compress(t *testing.T, content []byte) []byte {
	t.Helper()
	var compressed bytes.Buffer
	writer := gzip.NewWriter(&compressed)
	if _, err := writer.Write(content); err != nil {
		t.Fatal(err)
	}
	if err := writer.Close(); err != nil {
		t.Fatal(err)
	}
	return compressed.Bytes()
}

func writeBackup(t *testing.T, content []byte) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "backup")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestReadSnapshotFile_Gzip ensures that files and pipes may be compressed, and that a damaged one counts as bad data.
func TestReadSnapshotFile_Gzip(t *testing.T) {
	node := clustertest.New(t, 1).Leader()
	node.Create("virtual")
	node.Put("virtual", "info@example.com", "ann@example.com")
	plain := snapshotOf(t, node)
	compressed := compress(t, plain)

	for name, test := range map[string]struct {
		content []byte
		isValid bool
	}{
		"plain":         {content: plain, isValid: true},
		"compressed":    {content: compressed, isValid: true},
		"in two parts":  {content: append(compress(t, plain[:20]), compress(t, plain[20:])...), isValid: true},
		"empty":         {content: nil},
		"only a header": {content: compressed[:3]},
		"cut off":       {content: compressed[:len(compressed)/2]},
		"no snapshot":   {content: compress(t, []byte("info@example.com ann@example.com\n"))},
	} {
		for _, argument := range []string{writeBackup(t, test.content), app.StdioName} {
			a := app.New(app.Config{Stdin: bytes.NewReader(test.content), Stdout: io.Discard, Stderr: io.Discard})
			_, err := readSnapshotFile(a, argument)
			if test.isValid && err != nil || !test.isValid && !api.HasKind(err, api.BadData) {
				t.Errorf("%s, from %s: the error is %v", name, argument, err)
			}
		}
	}
}

// TestSave_KeepsCompressedBackup ensures that an empty cluster does not replace a backup just because that has been compressed.
func TestSave_KeepsCompressedBackup(t *testing.T) {
	node := clustertest.New(t, 1).Leader()
	node.Create("virtual")
	empty := snapshotOf(t, node)
	node.Put("virtual", "info@example.com", "ann@example.com")

	if err := runSave(t, empty, writeBackup(t, compress(t, snapshotOf(t, node)))); !api.HasKind(err, api.Refused) {
		t.Errorf("got %v, want a refusal", err)
	}
	if err := runSave(t, empty, writeBackup(t, compress(t, []byte("no snapshot")))); err != nil {
		t.Errorf("a file without a snapshot is not replaced: %v", err)
	}
}

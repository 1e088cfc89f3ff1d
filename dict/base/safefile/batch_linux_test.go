package safefile_test

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"postraft/dict/base/safefile"
)

// addText adds a file with the given content to a batch.
func addText(t *testing.T, batch *safefile.Batch, path, content string) {
	t.Helper()
	_, err := batch.Add(path, safefile.Options{}, func(file *os.File) error {
		_, err := file.WriteString(content)
		return err
	})
	must(t, err)
}

// countDescriptors returns the number of descriptors that the test process has open.
func countDescriptors(t *testing.T) int {
	t.Helper()
	descriptors, err := os.ReadDir("/proc/self/fd")
	must(t, err)
	return len(descriptors)
}

// TestBatch_Commit ensures that no file changes before Commit, and that each then arrives in its own directory.
func TestBatch_Commit(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, os.Mkdir("other", 0o700))
	must(t, os.WriteFile("other/target", []byte("old"), 0o600))
	must(t, os.Symlink("other/target", "link"))

	var batch safefile.Batch
	defer batch.Close()
	addText(t, &batch, "first", "1")
	addText(t, &batch, "link", "2")
	addText(t, &batch, "last", "3")
	wantFile(t, "other/target", "old", 0o600)

	must(t, batch.Commit())
	wantFile(t, "first", "1", 0o600)
	wantFile(t, "other/target", "2", 0o600)
	wantFile(t, "last", "3", 0o600)
	wantEntries(t, "other", 1)
}

// TestBatch_FailedWrite ensures that a batch that is closed after an error replaces nothing, and leaves no temporary file.
func TestBatch_FailedWrite(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, os.WriteFile("first", []byte("old"), 0o600))
	errWrite := errors.New("no content")

	var batch safefile.Batch
	addText(t, &batch, "first", "new")
	_, err := batch.Add("second", safefile.Options{}, func(*os.File) error { return errWrite })
	if !errors.Is(err, errWrite) {
		t.Errorf("Add returned %v, want %v", err, errWrite)
	}
	batch.Close()

	wantFile(t, "first", "old", 0o600)
	wantEntries(t, ".", 1)
}

// TestBatch_Descriptors ensures that the limit on open files does not limit the size of a batch.
func TestBatch_Descriptors(t *testing.T) {
	const files = 20
	t.Chdir(t.TempDir())
	before := countDescriptors(t)

	var batch safefile.Batch
	for i := range files {
		addText(t, &batch, fmt.Sprint("file", i), "content")
	}
	if held := countDescriptors(t) - before; held > 1 {
		t.Errorf("a batch of %d files holds %d descriptors, want only that of their directory", files, held)
	}

	batch.Close()
	if held := countDescriptors(t) - before; held > 0 {
		t.Errorf("a closed batch holds %d descriptors", held)
	}
}

package lastexit

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

// TestRecord ensures that a record is private, and can be read until it is removed.
func TestRecord(t *testing.T) {
	dir := t.TempDir()
	want := Record{Time: time.Unix(1e9, 0).UTC(), Cause: Conflict, Message: "what", Advice: "how", DataDir: "/data"}
	if err := Write(dir, want); err != nil {
		t.Fatal(err)
	}
	if got, ok := Read(dir); !ok || got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if info, err := os.Stat(filepath.Join(dir, fileName)); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file is not private: %v, %v", info, err)
	}

	for range 2 {
		if err := Remove(dir); err != nil {
			t.Fatal(err)
		}
	}
	if got, ok := Read(dir); ok {
		t.Errorf("after the removal: %+v", got)
	}
}

// TestRead_Damaged ensures that a damaged record counts as none.
func TestRead_Damaged(t *testing.T) {
	dir := t.TempDir()
	for _, content := range []string{"", "null", "{}", `{"message":"cut`, `{"message":"x","time":7}`, "\x00\x00"} {
		if err := os.WriteFile(filepath.Join(dir, fileName), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, ok := Read(dir); ok {
			t.Errorf("%q is read as %+v", content, got)
		}
	}
}

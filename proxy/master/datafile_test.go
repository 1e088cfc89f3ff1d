package master

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// TestOpenDataFile ensures that only a regular file with one name is opened, and that none is created.
func TestOpenDataFile(t *testing.T) {
	dir := t.TempDir()
	path := func(name string) string { return filepath.Join(dir, name) }
	err := errors.Join(
		os.WriteFile(path("regular"), nil, 0o600),
		os.Symlink(path("regular"), path("symlink")),
		os.WriteFile(path("other"), nil, 0o600),
		os.Link(path("other"), path("hardlink")),
		syscall.Mkfifo(path("pipe"), 0o600),
		os.WriteFile(path("foreign"), nil, 0o600),
	)
	if err != nil {
		t.Fatal(err)
	}
	opens := map[string]bool{"regular": true, "symlink": false, "hardlink": false, "pipe": false, "missing": false}
	if os.Chown(path("foreign"), os.Geteuid()+1, -1) == nil { // Only root can do that.
		opens["foreign"] = false
	}
	for name, want := range opens {
		file, err := OpenDataFile(dir, name)
		if err == nil {
			file.Close()
		}
		if (err == nil) != want {
			t.Errorf("%s: the error is %v", name, err)
		}
	}
}

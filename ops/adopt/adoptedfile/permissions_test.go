package adoptedfile

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
)

// TestTracker_Permissions ensures that the stored permissions follow chmod, and survive the loss of the file or a stub in its place.
func TestTracker_Permissions(t *testing.T) {
	for name, test := range map[string]struct {
		before fs.FileMode
		after  fs.FileMode // zero deletes the file
		isStub bool
		want   fs.FileMode
	}{
		"opened with chmod":     {before: 0o600, after: 0o644, want: 0o644},
		"restricted with chmod": {before: 0o644, after: 0o600, want: 0o600},
		"deleted":               {before: 0o640, want: 0o640},
		"public stub":           {before: 0o600, after: 0o644, isStub: true, want: 0o600},
		"stub for a group":      {before: 0o600, after: 0o640, isStub: true, want: 0o600},
		"private stub":          {before: 0o644, after: 0o600, isStub: true, want: 0o600},
	} {
		t.Run(name, func(t *testing.T) {
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			store := Store(t.TempDir())
			tracker, err := OpenTracker(store, func(string) *fsm.Table { return nil })
			must(err)
			file := api.AdoptedFile{Table: "passwords", Path: filepath.Join(t.TempDir(), "passwords"), Type: dict.TypeHash}
			for _, path := range []string{file.Path, file.Path + ".db"} {
				must(os.WriteFile(path, []byte("relay secret\n"), 0o600))
				must(os.Chmod(path, test.before))
			}
			check := func() {
				must(tracker.Track(file)) // A repair tracks the file again.
				tracker.SetOriginal(file.Table, dict.Name{Type: "hash", Map: file.Path})
				tracker.NotePermissions()
				must(tracker.Save())
			}
			check()

			for _, path := range []string{file.Path, file.Path + ".db"} {
				if test.isStub {
					must(os.WriteFile(path, []byte("#\n"), 0o600))
				}
				if test.after == 0 {
					must(os.Rename(path, path+".old"))
				} else {
					must(os.Chmod(path, test.after))
				}
			}
			tracker.NotePermissions()
			must(tracker.Save())
			if test.after != 0 {
				check()
			}

			originals, err := store.Originals()
			must(err)
			noted := originals[0].Permissions
			want := Permissions{Mode: test.want, UID: os.Geteuid(), GID: os.Getegid()}
			if noted.Text.Permissions != want || noted.Database.Permissions != want {
				t.Errorf("got %+v, want %+v for both files", noted, want)
			}
		})
	}
}

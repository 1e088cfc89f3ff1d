package acl

import (
	"os"
	"os/user"
	"path/filepath"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestGrant ensures that a grant opens a file to one user or group and to nobody else, and that new files inherit a default.
func TestGrant(t *testing.T) {
	const (
		uid = 54321
		gid = 54322
	)
	granted := &user.User{Uid: "54321", Gid: "1"}
	inGroup := &user.User{Uid: "54323", Gid: "54322"}
	stranger := &user.User{Uid: "54324", Gid: "54324"}
	dirPath := t.TempDir()
	must(t, os.Chmod(filepath.Dir(dirPath), 0o755))
	must(t, os.Chmod(dirPath, 0o700))
	path := filepath.Join(dirPath, "table")
	must(t, os.WriteFile(path, nil, 0o600))
	dir, err := os.Open(dirPath)
	must(t, err)
	defer dir.Close()
	file, err := os.Open(path)
	must(t, err)
	defer file.Close()
	want := func(path string, account *user.User, obstacle string) {
		t.Helper()
		if got := FindObstacle(path, account); got != obstacle {
			t.Errorf("the obstacle of user %s is %q, want %q", account.Uid, got, obstacle)
		}
	}

	want(path, granted, path)
	must(t, Grant(file, Group(gid), Read))
	must(t, Grant(file, User(uid), Read))
	want(path, granted, dirPath)
	want(path, inGroup, dirPath)
	must(t, Grant(dir, User(uid), Search))
	want(path, granted, "")
	want(path, stranger, path)
	must(t, os.Chmod(path, 0o600)) // This clears the mask.
	want(path, granted, path)

	must(t, GrantNewFiles(dir, User(uid), 0o640))
	successor := filepath.Join(dirPath, "successor")
	must(t, os.WriteFile(successor, nil, 0o666))
	want(successor, granted, "")
	want(successor, stranger, successor)
}

// TestMayCreateFiles ensures that a user needs all three rights to a directory, and a way to it.
func TestMayCreateFiles(t *testing.T) {
	stranger := &user.User{Uid: "54324", Gid: "54324"}
	dir := t.TempDir()
	must(t, os.Chmod(filepath.Dir(dir), 0o755))
	for mode, want := range map[os.FileMode]bool{0o707: true, 0o705: false, 0o703: false, 0o706: false, 0o770: false} {
		must(t, os.Chmod(dir, mode))
		if got := MayCreateFiles(dir, stranger); got != want {
			t.Errorf("with the mode %o: got %v, want %v", mode, got, want)
		}
	}

	must(t, os.Chmod(dir, 0o707))
	must(t, os.Chmod(filepath.Dir(dir), 0o700))
	if MayCreateFiles(dir, stranger) {
		t.Error("a closed parent directory is no obstacle")
	}
}

// TestBaseMode ensures that a grant to one user, which stat(2) shows in the bits for the group, does not count as a right of the group.
func TestBaseMode(t *testing.T) {
	for _, mode := range []os.FileMode{0o600, 0o640} {
		file, err := os.Create(filepath.Join(t.TempDir(), "table"))
		must(t, err)
		defer file.Close()
		must(t, file.Chmod(mode))
		must(t, Grant(file, User(54321), Read))
		info, err := file.Stat()
		must(t, err)

		if got := BaseMode(file.Name(), info.Mode()); got != mode {
			t.Errorf("got the mode %o, want %o", got, mode)
		}
	}
}

package fsutil

import (
	"os"
	"path/filepath"
	"testing"
)

// TestChmodSocket ensures that only a socket gets another mode, not what somebody put in its place.
func TestChmodSocket(t *testing.T) {
	dir := t.TempDir()
	secret, link := filepath.Join(dir, "secret"), filepath.Join(dir, "link")
	if err := os.WriteFile(secret, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(secret, link); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{secret, link, filepath.Join(dir, "none")} {
		if err := chmodSocket(path, 0o660); err == nil {
			t.Errorf("%s is no socket", path)
		}
	}
	if info, err := os.Stat(secret); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode %v %v", info.Mode(), err)
	}
	ln, err := ListenUnix(filepath.Join(dir, "s"), 0o640)
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	if info, err := os.Stat(filepath.Join(dir, "s")); err != nil || info.Mode().Perm() != 0o640 {
		t.Errorf("mode %v %v", info.Mode(), err)
	}
}

// TestListenUnixInPlace ensures that the socket outlasts its listener, and that only such a leftover is replaced.
func TestListenUnixInPlace(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "s")
	for range 2 {
		listener, err := ListenUnixInPlace(path, 0o640, os.Getgid())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := ListenUnixInPlace(path, 0o600, -1); err == nil {
			t.Error("a socket that is in use has been replaced")
		}
		listener.Close()
		if info, err := os.Stat(path); err != nil || info.Mode() != os.ModeSocket|0o640 {
			t.Fatalf("after the listener has closed: %v, %v", info, err)
		}
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != 1 {
		t.Errorf("the directory has %v, %v", entries, err)
	}

	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := ListenUnixInPlace(file, 0o640, -1); err == nil {
		t.Error("a regular file has been replaced")
	}
}

package agent

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"postraft/dict"
)

// TestMakeRunDir ensures that a directory in which others could replace the sockets is refused.
func TestMakeRunDir(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o077))
	dir := filepath.Join(t.TempDir(), "run")
	if err := makeRunDir(dir); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o755 {
		t.Errorf("mode %v %v", info.Mode(), err)
	}
	os.Chmod(dir, 0o777)
	if err := makeRunDir(dir); err == nil || !strings.Contains(err.Error(), "chmod o-w") {
		t.Errorf("everybody may write: %v", err)
	}
	os.Chmod(dir, 0o755)
	if err := os.Chown(dir, 54321, -1); errors.Is(err, os.ErrPermission) {
		t.Skip("only root can give a directory away")
	}
	if err := makeRunDir(dir); err == nil || !strings.Contains(err.Error(), "belongs to user 54321") ||
		!strings.Contains(err.Error(), "runuser -u") {
		t.Errorf("another user's: %v", err)
	}
}

// TestExamples_Parse ensures that the example configurations are ones.
func TestExamples_Parse(t *testing.T) {
	dist := filepath.Join("..", "dist")
	s := NewSettings()
	if _, errs := s.readFile(filepath.Join(dist, "postraft.cf.example")); errs != nil {
		t.Error(errs)
	}
	for _, name := range []string{"main.cf.example", "master.cf.example"} {
		f, err := os.Open(filepath.Join(dist, "postfix", name))
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		lines := 0
		for line, err := range dict.LogicalLines(f) {
			if err != nil || line.Orphan {
				t.Errorf("%s line %d: %v", name, line.Line, err)
			}
			if !line.Comment {
				lines++
			}
		}
		if lines == 0 {
			t.Errorf("%s holds no lines", name)
		}
	}
}

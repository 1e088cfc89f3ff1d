package observe

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"postraft/dict/tablefile"
)

// TestCommandsToOpen ensures that the advice opens exactly what keeps other users from a file.
func TestCommandsToOpen(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "main.cf")
	for _, test := range []struct {
		dirMode  os.FileMode
		fileMode os.FileMode
		want     []string
	}{
		{dirMode: 0o711, fileMode: 0o644},
		{dirMode: 0o711, fileMode: 0o640, want: []string{"chmod o+r " + tablefile.ShellQuote(path)}},
		{dirMode: 0o754, fileMode: 0o644, want: []string{"chmod o+x " + tablefile.ShellQuote(dir)}},
	} {
		if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Chmod(path, test.fileMode), os.Chmod(dir, test.dirMode)); err != nil {
			t.Fatal(err)
		}
		isAboveDir := func(command string) bool { return !strings.Contains(command, dir) }
		if got := slices.DeleteFunc(commandsToOpen(path), isAboveDir); !slices.Equal(got, test.want) {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}

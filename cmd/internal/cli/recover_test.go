package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestRecover_DamagedNodeID ensures that the error about the node ID file has its own advice and no other.
func TestRecover_DamagedNodeID(t *testing.T) {
	for _, id := range []string{"", "n1/12"} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "id"), []byte(id), 0o600); err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		code := Run(t.Context(), []string{"recover", "--data-dir", dir, "--name", "n1", "--yes"}, Config{Stdout: &out, Stderr: &out})
		if code != ExitData || !strings.Contains(out.String(), "node ID file") || !strings.HasSuffix(out.String(), "on another node\n") {
			t.Errorf("ID %q: exit %d: %s", id, code, &out)
		}
	}
}

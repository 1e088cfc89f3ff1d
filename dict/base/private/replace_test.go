package private

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// TestWriteFile ensures that a small file is replaced as a whole.
func TestWriteFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	for i := range 3 {
		if err := WriteFile(path, fmt.Append(nil, i)); err != nil {
			t.Fatal(err)
		}
		if b, err := os.ReadFile(path); err != nil || string(b) != fmt.Sprint(i) {
			t.Fatalf("%q %v", b, err)
		}
	}
	if err := WriteFile(filepath.Join(path, "x"), nil); err == nil {
		t.Error("a file below a file was written")
	}
}

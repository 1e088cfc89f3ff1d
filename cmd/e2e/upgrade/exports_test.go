package upgrade

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// TestUpgrade_Exports ensures that the programs in testdata/*/exports still compile. Each uses every exported name, field and
// method of one release, with its type. "make testdata" generates such a program.
func TestUpgrade_Exports(t *testing.T) {
	t.Parallel()
	programs, _ := filepath.Glob("testdata/*/exports")
	if len(programs) == 0 {
		t.Fatal("there is no program of an earlier release")
	}
	for _, dir := range programs {
		// With the settings of the Makefile, most packages are compiled already.
		build := exec.CommandContext(t.Context(), "go", "build", "-trimpath", "-buildvcs=false", "-ldflags=-s -w", "-o", os.DevNull, "./"+dir)
		build.Env = append(os.Environ(), "CGO_ENABLED=0")
		if output, err := build.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", dir, err, output)
		}
	}
}

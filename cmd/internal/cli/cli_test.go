package cli

import (
	"bytes"
	"io/fs"
	"strings"
	"syscall"
	"testing"
)

// fullDisk is a standard output that cannot be written.
type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) {
	return 0, &fs.PathError{Op: "write", Path: "/dev/stdout", Err: syscall.ENOSPC}
}

// TestRun_OutputFails ensures that a command does not succeed if its result is lost.
func TestRun_OutputFails(t *testing.T) {
	for _, args := range [][]string{{"keygen"}, {"--json", "keygen"}} {
		var stderr bytes.Buffer
		code := Run(t.Context(), args, Config{Stdout: fullDisk{}, Stderr: &stderr})
		if code != ExitData || !strings.Contains(stderr.String(), "no space left") {
			t.Errorf("%v: exit %d: %s", args, code, &stderr)
		}
	}
}

package clitest

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// A Transcript has the standard output and the standard error of a process.
//
// The process writes directly to a file, so a test that has received a reply also sees what was logged before that reply. A pipe
// would not ensure this, because another goroutine has to empty it.
type Transcript struct {
	t    *testing.T
	path string
}

// Record sends the output of a command to a new Transcript, which lasts until the end of the test. The command must not have started.
func Record(t *testing.T, cmd *exec.Cmd) Transcript {
	t.Helper()
	path := filepath.Join(ShortDir(t), "output")
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { file.Close() })
	cmd.Stdout = file
	cmd.Stderr = file
	return Transcript{t: t, path: path}
}

// String returns what the process has written so far.
func (tr Transcript) String() string {
	text, err := os.ReadFile(tr.path)
	if err != nil {
		tr.t.Errorf("read the output of a process: %v", err)
	}
	return string(text)
}

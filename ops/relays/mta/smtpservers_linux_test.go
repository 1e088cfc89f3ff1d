package mta

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"
)

// startNamed starts an idle process with a name, and returns its ID once it runs.
func startNamed(t *testing.T, name string) string {
	program := filepath.Join(t.TempDir(), name)
	if err := os.Symlink("/bin/sh", program); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program, "-c", "echo; read line")
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		stdin.Close()
		cmd.Wait()
	})
	if _, err := stdout.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	return strconv.Itoa(cmd.Process.Pid)
}

// TestIncludesSMTPServerFrom ensures that an old smtpd(8) that is seen to run is told apart from a process that is not visible.
func TestIncludesSMTPServerFrom(t *testing.T) {
	const hidden = "0" // No process has this ID.
	smtpd := startNamed(t, "smtpd")
	qmgr := startNamed(t, "qmgr")
	later := time.Now().Add(time.Hour)
	for name, test := range map[string]struct {
		pids            []string
		before          time.Time
		exists, isKnown bool
	}{
		"an old smtpd":     {pids: []string{hidden, smtpd}, before: later, exists: true, isKnown: true},
		"a new smtpd":      {pids: []string{smtpd}, before: time.Now().Add(-time.Hour), isKnown: true},
		"another daemon":   {pids: []string{qmgr}, before: later, isKnown: true},
		"a hidden process": {pids: []string{hidden, qmgr}, before: later},
	} {
		if exists, isKnown := includesSMTPServerFrom(test.pids, test.before); exists != test.exists || isKnown != test.isKnown {
			t.Errorf("%s: exists is %v and isKnown %v, want %v and %v", name, exists, isKnown, test.exists, test.isKnown)
		}
	}
}

package setup

import (
	"os"
	"path/filepath"
	"testing"
)

// TestLacksUnit ensures that init does without systemd if that has no postraft.service, but not merely because systemd has a problem.
func TestLacksUnit(t *testing.T) {
	for name, test := range map[string]struct {
		script string // stands in for systemctl(1)
		want   bool
	}{
		"installed":    {script: "echo LoadState=loaded"},
		"masked":       {script: "echo LoadState=masked"},
		"failure":      {script: "exit 1"},
		"no unit":      {script: "echo LoadState=not-found", want: true},
		"no systemctl": {want: true},
	} {
		dir := t.TempDir()
		t.Setenv("PATH", dir)
		if test.script != "" {
			if err := os.WriteFile(filepath.Join(dir, "systemctl"), []byte("#!/bin/sh\n"+test.script+"\n"), 0o755); err != nil {
				t.Fatal(err)
			}
		}
		if got := lacksUnit(t.Context()); got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

package postcmd

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

// TestAwaitCoolDown ensures that postconf(1) starts as soon as it would read main.cf only once.
func TestAwaitCoolDown(t *testing.T) {
	const margin = 20 * time.Millisecond
	waitByAge := map[time.Duration]time.Duration{
		0:                      2*time.Second + margin,
		300 * time.Millisecond: time.Second + margin,
		3 * time.Second:        0,
		-time.Hour:             0,
	}
	for age, want := range waitByAge {
		// The simulated clock starts at a full second.
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			path := filepath.Join(dir, "main.cf")
			if err := os.WriteFile(path, nil, 0o644); err != nil {
				t.Fatal(err)
			}
			start := time.Now()
			if err := os.Chtimes(path, start, start.Add(-age)); err != nil {
				t.Fatal(err)
			}

			awaitCoolDown(t.Context(), dir)
			if got := time.Since(start); got != want {
				t.Errorf("a file of the age %v causes a wait of %v, want %v", age, got, want)
			}
		})
	}
}

package screen

import (
	"strings"
	"testing"
	"time"

	"postraft/dict/testkit"
)

// TestPrintElapsed ensures that a short activity prints nothing, and that a long one shows its duration and leaves no trace.
func TestPrintElapsed(t *testing.T) {
	for duration, want := range map[time.Duration]string{
		1500 * time.Millisecond: "",
		3500 * time.Millisecond: "|checking: 2s|checking: 3s|",
	} {
		testkit.Simulate(t, func(t *testing.T) {
			var terminal strings.Builder
			stop := printElapsed(&terminal, "checking")
			time.Sleep(duration)
			stop()
			if got := strings.ReplaceAll(terminal.String(), "\r\x1b[K", "|"); got != want {
				t.Errorf("after %v: %q, want %q", duration, got, want)
			}
		})
	}
}

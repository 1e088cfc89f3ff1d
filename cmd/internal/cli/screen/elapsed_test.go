package screen

import (
	"strings"
	"testing"
	"time"

	"postraft/dict/base/testkit"
)

// TestPrintElapsed ensures that a short activity prints nothing, and that a long one shows its duration and leaves no trace.
func TestPrintElapsed(t *testing.T) {
	for duration, want := range map[time.Duration]string{
		1500 * time.Millisecond: "",
		3500 * time.Millisecond: "|checking: 2s|checking: 3s|",
	} {
		testkit.Simulate(t, func(t *testing.T) {
			var terminal strings.Builder
			stop := New(nil, nil, &terminal).printElapsed("checking")
			time.Sleep(duration)
			stop()
			if got := strings.ReplaceAll(terminal.String(), eraseLine, "|"); got != want {
				t.Errorf("after %v: %q, want %q", duration, got, want)
			}
		})
	}
}

// TestPrintElapsed_Warning ensures that a warning takes the place of the duration, which then continues in the next line.
func TestPrintElapsed_Warning(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var terminal strings.Builder
		s := New(nil, nil, &terminal)
		stop := s.printElapsed("checking")
		time.Sleep(2500 * time.Millisecond)
		s.Warnf("first")
		s.Warnf("second")
		time.Sleep(time.Second)
		stop()

		const want = "|checking: 2s|postraft: warning: first\npostraft: warning: second\n|checking: 3s|"
		if got := strings.ReplaceAll(terminal.String(), eraseLine, "|"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

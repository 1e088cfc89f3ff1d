package loginpause_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"postraft/ops/source/internal/loginpause"
)

// TestPause ensures that a steady stream of answers repeats a refused login only a few times, and that an old answer does not count.
func TestPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var pause loginpause.Pause
		for range 2 {
			start := time.Now()
			if pause.ClaimRetry(start) {
				t.Error("a login that works is repeated")
			}
			var attempts []int
			for second := range 3600 {
				pause.Begin()
				if pause.ClaimRetry(start) {
					t.Fatal("an answer from before the refusal ends the pause")
				}
				if pause.ClaimRetry(time.Now()) {
					attempts = append(attempts, second)
				}
				time.Sleep(time.Second)
			}
			if want := []int{1, 31, 331, 3331}; !slices.Equal(attempts, want) {
				t.Errorf("the login is repeated after %v seconds, want %v", attempts, want)
			}
			pause.Reset()
		}
	})
}

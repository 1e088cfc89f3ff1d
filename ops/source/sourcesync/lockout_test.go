package sourcesync

import (
	"testing"
	"time"

	"postraft/ops/source"
)

// TestLoginAttempt_CountsAsRefused ensures that a skipped comparison keeps a refusal for an hour, and never invents one.
func TestLoginAttempt_CountsAsRefused(t *testing.T) {
	recently := time.Now().Add(-50 * time.Minute)
	longAgo := time.Now().Add(-time.Hour)
	for name, test := range map[string]struct {
		attempt          loginAttempt
		wasRefused, want bool
	}{
		"refused":                   {attempt: loginAttempt{err: source.ErrLoginRefused}, want: true},
		"accepted":                  {attempt: loginAttempt{lastRefusal: recently}, wasRefused: true},
		"skipped during the pause":  {attempt: loginAttempt{isSkipped: true, lastRefusal: recently}, wasRefused: true, want: true},
		"skipped after the pause":   {attempt: loginAttempt{isSkipped: true, lastRefusal: longAgo}, wasRefused: true},
		"skipped without a refusal": {attempt: loginAttempt{isSkipped: true, lastRefusal: recently}},
	} {
		if got := test.attempt.countsAsRefused(test.wasRefused); got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

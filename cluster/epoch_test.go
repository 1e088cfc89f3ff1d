package cluster

import (
	"testing"
	"time"
)

func TestAgreedEpoch(t *testing.T) {
	const (
		silent = clockEpoch(0)
		right  = clockEpoch(100 * time.Hour)
		slow   = right - clockEpoch(time.Hour)
		fast   = right + clockEpoch(time.Hour)
	)
	for name, test := range map[string]struct {
		voters   []clockEpoch
		previous clockEpoch
		want     clockEpoch
	}{
		"one of three is fast":              {voters: []clockEpoch{fast, right, right}, want: right},
		"one of three is slow":              {voters: []clockEpoch{right, slow, right}, want: right},
		"two of five are wrong":             {voters: []clockEpoch{fast, fast, right, right, right}, want: right},
		"one is fast and one is silent":     {voters: []clockEpoch{fast, silent, right}, previous: right, want: right},
		"one is slow and one is silent":     {voters: []clockEpoch{slow, silent, right}, previous: right, want: right},
		"a majority corrects the time":      {voters: []clockEpoch{right, silent, right}, previous: fast, want: right},
		"one of two jumps back":             {voters: []clockEpoch{slow, right}, previous: right, want: right},
		"one of two jumps ahead":            {voters: []clockEpoch{fast, right}, previous: right, want: right},
		"two disagree from the start":       {voters: []clockEpoch{fast, silent, right}, want: right},
		"a single voter decides":            {voters: []clockEpoch{fast}, previous: right, want: fast},
		"nobody answers":                    {voters: []clockEpoch{silent, silent}, previous: right, want: right},
		"nobody answers, nothing was known": {voters: []clockEpoch{silent}, want: silent},
	} {
		if got := agreedEpoch(test.voters, test.previous); got != test.want {
			t.Errorf("%s: the agreed time is %v off", name, got.aheadOf(test.want))
		}
	}
}

func TestClockEpoch(t *testing.T) {
	wall := time.Date(2030, 1, 31, 12, 0, 0, 0, time.UTC)
	if got := epochOf(wall, time.Minute).at(time.Hour); !got.Equal(wall.Add(59 * time.Minute)) {
		t.Errorf("59 minutes after %v, the clock shows %v", wall, got)
	}
}

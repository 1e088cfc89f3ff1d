package clock

import (
	"testing"
	"time"
)

func TestAgree(t *testing.T) {
	const (
		silent = Epoch(0)
		right  = Epoch(100 * time.Hour)
		slow   = right - Epoch(time.Hour)
		fast   = right + Epoch(time.Hour)
	)
	for name, test := range map[string]struct {
		voters   []Epoch
		previous Epoch
		want     Epoch
	}{
		"one of three is fast":              {voters: []Epoch{fast, right, right}, want: right},
		"one of three is slow":              {voters: []Epoch{right, slow, right}, want: right},
		"two of five are wrong":             {voters: []Epoch{fast, fast, right, right, right}, want: right},
		"one is fast and one is silent":     {voters: []Epoch{fast, silent, right}, previous: right, want: right},
		"one is slow and one is silent":     {voters: []Epoch{slow, silent, right}, previous: right, want: right},
		"a majority corrects the time":      {voters: []Epoch{right, silent, right}, previous: fast, want: right},
		"one of two jumps back":             {voters: []Epoch{slow, right}, previous: right, want: right},
		"one of two jumps ahead":            {voters: []Epoch{fast, right}, previous: right, want: right},
		"two disagree from the start":       {voters: []Epoch{fast, silent, right}, want: right},
		"a single voter decides":            {voters: []Epoch{fast}, previous: right, want: fast},
		"nobody answers":                    {voters: []Epoch{silent, silent}, previous: right, want: right},
		"nobody answers, nothing was known": {voters: []Epoch{silent}, want: silent},
	} {
		if got := Agree(test.voters, test.previous); got != test.want {
			t.Errorf("%s: the agreed time is %v off", name, got.AheadOf(test.want))
		}
	}
}

func TestEpoch(t *testing.T) {
	wall := time.Date(2030, 1, 31, 12, 0, 0, 0, time.UTC)
	if got := EpochOf(wall, time.Minute).At(time.Hour); !got.Equal(wall.Add(59 * time.Minute)) {
		t.Errorf("59 minutes after %v, the clock shows %v", wall, got)
	}
}

package screen

import (
	"testing"
	"time"

	"postraft/dict"
)

// TestFormatWhen ensures that the user's time zone decides on both the time and the day.
func TestFormatWhen(t *testing.T) {
	now := time.Date(2030, 1, 2, 1, 0, 0, 0, time.FixedZone("east", 9*60*60))
	for age, want := range map[time.Duration]string{
		time.Hour:      "today 00:00",
		2 * time.Hour:  "1 Jan 23:00",
		365 * dict.Day: "2 Jan 2029",
	} {
		if got := FormatWhen(now.Add(-age).UTC(), now); got != want {
			t.Errorf("%v ago is %q, want %q", age, got, want)
		}
	}
}

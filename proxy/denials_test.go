package proxy

import (
	"testing"
	"time"

	"postraft/proxy/proxystats"
)

// TestDenials_Repetition ensures that a denial keeps its first time while it is repeated, but not after a long pause.
func TestDenials_Repetition(t *testing.T) {
	key := denialKey{table: "raft:t"}
	for pause, isRepetition := range map[time.Duration]bool{time.Minute: true, 2 * time.Hour: false} {
		earlier := time.Now().Add(-pause)
		d := denials{byKey: map[denialKey]proxystats.Denial{key: {First: earlier, Last: earlier}}}
		d.add(key, "why")
		if got := d.list()[0]; got.First.Equal(earlier) != isRepetition || got.Table != "raft:t" {
			t.Errorf("after %v: got %+v", pause, got)
		}
	}
}

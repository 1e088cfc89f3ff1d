package sourcesync

import (
	"strings"
	"testing"
	"time"

	"postraft/dict/testkit"
	"postraft/ops/tables"
)

// TestSources_LossLastsADay ensures that the oldest and the newest loss of a table are shown, each for a day.
func TestSources_LossLastsADay(t *testing.T) {
	testkit.InBubble(t, func(t *testing.T) {
		s := &lossTracker{}
		for was := range uint64(3) {
			s.record(tables.ImportResult{Table: "t", Removed: 11, Unchanged: 89, Was: was, Version: was + 1})
			time.Sleep(time.Hour)
		}
		time.Sleep(20 * time.Hour)
		for _, want := range []string{"0 --force2 --force", "2 --force", ""} {
			got := ""
			for _, loss := range s.faults("n1") {
				_, version, _ := strings.Cut(loss.Cause.Next, "--at-version ")
				got += version
			}
			if got != want {
				t.Errorf("%q, want %q", got, want)
			}
			time.Sleep(2 * time.Hour)
		}
	})
}

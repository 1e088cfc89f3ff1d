package sourcesync

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"postraft/ops/tables"
)

// TestSources_LossLastsADay ensures that the oldest and the newest loss of a table are shown, each for a day.
func TestSources_LossLastsADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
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

// TestLossTracker_Accept ensures that accepting ends all losses of one table.
func TestLossTracker_Accept(t *testing.T) {
	s := &lossTracker{}
	for _, table := range []string{"t", "other", "t"} {
		s.record(tables.ImportResult{Table: table, Removed: 1, Unchanged: 4})
	}
	s.accept("t")
	got := s.faults("n1")
	if len(got) != 1 || !strings.Contains(got[0].Cause.Next, "postraft source sync other --force") {
		t.Errorf("got %+v", got)
	}
}

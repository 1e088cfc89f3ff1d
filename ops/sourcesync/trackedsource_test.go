package sourcesync

import (
	"testing"
	"time"

	"postraft/dict/testkit"
)

// TestTrackedSource_Overdue ensures that a sync which hangs counts as failed within 15 seconds, and that a slow source does not.
func TestTrackedSource_Overdue(t *testing.T) {
	testkit.InBubble(t, func(t *testing.T) {
		for usual, isOverdue := range map[time.Duration]bool{time.Second: true, 20 * time.Second: false} {
			var src trackedSource
			start := time.Now()
			time.Sleep(usual)
			src.schedule(start, time.Minute)
			time.Sleep(time.Until(start.Add(time.Minute + 15*time.Second)))
			if report := src.report(); report.IsOverdue != isOverdue || report.cannotRead() != isOverdue {
				t.Errorf("a sync that usually takes %v: %+v", usual, report)
			}
		}
	})
}

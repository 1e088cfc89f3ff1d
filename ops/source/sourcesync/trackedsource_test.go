package sourcesync

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"postraft/ops/tables"
)

// TestTrackedSource_Overdue ensures that a sync which hangs counts as failed within 15 seconds, and that a slow source does not.
func TestTrackedSource_Overdue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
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

// TestTrackedSource_NodeFault ensures that a node which cannot even try to read keeps reporting the failure of its database.
func TestTrackedSource_NodeFault(t *testing.T) {
	var src trackedSource
	behind := &nodeError{err: errors.New("behind"), phase: beforeRead}
	for i, step := range []struct {
		err         error
		want        string
		isNodeFault bool
	}{
		{err: behind, want: "behind", isNodeFault: true},
		{err: errors.New("refused"), want: "refused"},
		{err: behind, want: "refused"},
		{err: &nodeError{err: errors.New("no space"), phase: committing}, want: "no space", isNodeFault: true},
		{err: behind, want: "behind", isNodeFault: true},
	} {
		src.recordSync(src.begin(0), tables.ImportResult{}, step.err)
		if got := src.report(); got.Failure.Text != step.want || got.IsNodeFault != step.isNodeFault {
			t.Errorf("step %d: got %v in %+v", i, got.Failure, got)
		}
	}
}

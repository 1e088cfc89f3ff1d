package sourcesync

import (
	"fmt"
	"sync"
	"time"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/internal/task"
	"postraft/ops/tables"
)

const (
	// lossPercent is the share of a table that a sync may remove without a warning. A table's
	// max-removal allows much more by default, but such a drop often means that the source is broken.
	lossPercent = 10

	// lossWarningPeriod is how long a loss is reported.
	lossWarningPeriod = dict.Day
)

// A loss is a sync that has removed more than lossPercent of a table.
type loss struct {
	table   string
	failure task.Failure
	at      time.Time
}

// A lossTracker maintains the warnings about losses. It is safe for concurrent use.
//
// It keeps at most two per table: the newest, and the oldest, whose previous version still has the
// entries from before all losses.
type lossTracker struct {
	warnings *task.Warnings

	mu     sync.Mutex // guards losses
	losses []loss     // oldest first
}

// record adds a warning if the import of a sync was a loss.
func (t *lossTracker) record(result tables.ImportResult) {
	entriesBefore := result.Removed + result.Changed + result.Unchanged
	if result.Removed*100 <= entriesBefore*lossPercent {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()

	earlierLosses := 0
	t.removeLocked(func(earlier loss) bool {
		if earlier.table != result.Table {
			return false
		}
		earlierLosses++
		return earlierLosses > 1
	})

	// The failure has no Setting, because the source itself is still being synchronized.
	failure := task.Failure{Effect: fmt.Sprintf("table %s has lost entries in version %d", result.Table, result.Version)}
	t.losses = append(t.losses, loss{table: result.Table, failure: failure, at: time.Now()})

	cause := api.Errorf(api.BadData, "a sync from its source removed %d of %d entries", result.Removed, entriesBefore).
		Advise("if this was not intended, fix the source; to restore them until the next sync: "+
			"postraft table restore %s --at-version %d --force", result.Table, result.Was)
	t.warnings.Report(failure, cause)
}

// expire clears the warnings that are older than lossWarningPeriod.
func (t *lossTracker) expire() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.removeLocked(func(l loss) bool {
		return time.Since(l.at) >= lossWarningPeriod
	})
}

// removeLocked calls shouldRemove once for each loss, oldest first, and removes the selected losses
// together with their warnings.
func (t *lossTracker) removeLocked(shouldRemove func(loss) bool) {
	var kept []loss
	for _, l := range t.losses {
		if shouldRemove(l) {
			t.warnings.Report(l.failure, nil)
		} else {
			kept = append(kept, l)
		}
	}
	t.losses = kept
}

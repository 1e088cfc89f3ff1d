package sourcesync

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"postraft/dict"
	"postraft/ops/api"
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
	result tables.ImportResult
	until  time.Time
}

// A lossTracker remembers the recent losses. The zero value has none, and it is safe for concurrent use.
//
// It keeps at most two per table: the newest, and the oldest, whose previous version still has the
// entries from before all losses.
type lossTracker struct {
	mu     sync.Mutex // guards losses
	losses []loss     // oldest first
}

func entriesBefore(result tables.ImportResult) int {
	return result.Removed + result.Changed + result.Unchanged
}

// record remembers the import of a sync if it was a loss.
func (t *lossTracker) record(result tables.ImportResult) {
	if result.Removed*100 > entriesBefore(result)*lossPercent {
		t.add(result)
	}
}

// add remembers the import of a sync as a loss, however little it has removed.
func (t *lossTracker) add(result tables.ImportResult) {
	t.mu.Lock()
	defer t.mu.Unlock()

	var kept []loss
	hasOldest := false
	for _, earlier := range t.losses {
		isSameTable := earlier.result.Table == result.Table
		if time.Now().Before(earlier.until) && !(isSameTable && hasOldest) {
			kept = append(kept, earlier)
			hasOldest = hasOldest || isSameTable
		}
	}
	t.losses = append(kept, loss{result: result, until: time.Now().Add(lossWarningPeriod)})
}

// accept forgets the losses of a table, because somebody has confirmed with a forced sync that its source is right.
func (t *lossTracker) accept(table string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.losses = slices.DeleteFunc(t.losses, func(l loss) bool { return l.result.Table == table })
}

// faults returns the losses of the last lossWarningPeriod, which have occurred on the named node.
func (t *lossTracker) faults(node string) []fault {
	t.mu.Lock()
	defer t.mu.Unlock()
	var faults []fault
	for _, l := range t.losses {
		if !time.Now().Before(l.until) {
			continue
		}
		result := l.result
		cause := api.Errorf(api.BadData, "a sync from its source removed %d of %d entries", result.Removed, entriesBefore(result)).
			Advise("if this was not intended, put the entries back into the source; "+
				"once the source is right, end this warning with: postraft source sync %[1]s --force; "+
				"a restore lasts only until the next sync: postraft table restore %[1]s --at-version %[2]d --force", result.Table, result.Was)
		// The fault has no Setting, because the source itself is still being synchronized.
		faults = append(faults, fault{
			Table:  result.Table,
			Effect: fmt.Sprintf("table %s has lost entries in version %d", result.Table, result.Version),
			Cause:  onNode(node, cause),
			Until:  l.until,
		})
	}
	return faults
}

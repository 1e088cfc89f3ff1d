package staleness

import (
	"fmt"
	"sync/atomic"
	"time"

	"postraft/dict/stale"
)

// When the quorum returns, a node has all that the cluster has, but the cluster still lacks the mailboxes that the database got in the
// meantime. After a long outage the source is stalled until its next sync. A short outage, or a restart, ends before the source counts as
// overdue, and a recipient that was deferred so far would be rejected until that sync. A resyncWindow closes this gap.

// resyncTime is how long a source or watched file gets to deliver, or to be reported as stalled.
const resyncTime = 8 * time.Second

// A resyncWindow is open for resyncTime after an interruption. The zero value is closed, and it is safe for concurrent use.
type resyncWindow struct {
	end atomic.Pointer[time.Time] // nil while the window is closed, so that a lookup reads no clock
}

// open opens the window, or extends it.
func (w *resyncWindow) open() {
	w.end.Store(new(time.Now().Add(resyncTime)))
}

func (w *resyncWindow) isOpen() bool {
	return w.end.Load() != nil
}

func (w *resyncWindow) closeIfDue() {
	end := w.end.Load()
	if end != nil && time.Now().After(*end) {
		w.end.CompareAndSwap(end, nil)
	}
}

// checkResync returns an error if one of the tables may still be waiting for its first sync after an interruption. Nobody has to act on
// that, so the status does not call the table stale.
func (g *Guard) checkResync(tables []string) error {
	if !g.resync.isOpen() {
		return nil
	}
	for _, table := range tables {
		if g.config.IsSynchronized(table) {
			return fmt.Errorf("table %s may still be catching up with its source; %w", table, stale.ErrUnknownRecipient)
		}
	}
	return nil
}

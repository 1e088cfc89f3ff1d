package disk

import (
	"context"
	"fmt"
	"time"

	"postraft/cluster/internal/event"
	"postraft/cluster/store"
	"postraft/dict/base/wait"
)

const (
	// stuckLeases is how many leader leases a write may take before the disk counts as stuck. A leader then stops sending, so
	// that another node is elected.
	stuckLeases = 4

	// minStuckTime is how long a write may take in any case. A short lease says that the network is fast, not that the disk is.
	minStuckTime = 1500 * time.Millisecond
)

// Health returns the state of the writes to raft's log, its votes and the watermark.
func (d *Disk) Health() store.Health {
	return d.Stores.Disk.Health()
}

// Err returns why this node cannot write, or nil if it can.
func (d *Disk) Err() error {
	return d.explain("disk failure", d.Health())
}

// FailingFor returns for how long the failure has lasted that Err reports.
func (d *Disk) FailingFor() time.Duration {
	h := d.Health()
	if h.Failing != nil {
		return time.Since(h.Since)
	}
	return h.Busy
}

// SnapshotErr returns why this node cannot save snapshots, or nil if it can.
func (d *Disk) SnapshotErr() error {
	return d.explain("snapshot failure", d.Snapshots.Disk.Health())
}

// A FullError says that the file system of the data directory has no space left.
type FullError struct {
	Facts string // which node and which directory
}

// Error returns the text and the advice.
func (e FullError) Error() string {
	return e.Text() + "; " + e.Advice()
}

// Text returns the facts with the step that ends the failure.
func (e FullError) Text() string {
	return e.Facts + ": free some space"
}

// Advice says what else an operator needs to know.
func (e FullError) Advice() string {
	return "no restart is needed"
}

// explain returns nil if h is good, and otherwise an error whose text begins with failure.
func (d *Disk) explain(failure string, h store.Health) error {
	switch {
	case store.IsFull(h.Failing):
		since := h.Since.Format(time.TimeOnly)
		return FullError{Facts: fmt.Sprintf("%s on %s: no space left in %s since %s", failure, d.cfg.NodeName, d.Dir, since)}
	case h.Failing != nil:
		return fmt.Errorf("%s on %s since %s: %w", failure, d.cfg.NodeName, h.Since.Format(time.TimeOnly), h.Failing)
	case h.Busy > max(stuckLeases*d.cfg.LeaderLease, minStuckTime):
		return fmt.Errorf("%s on %s: a write in %s has been blocked for %v", failure, d.cfg.NodeName, d.Dir,
			h.Busy.Round(100*time.Millisecond))
	}
	return nil
}

// Watch counts and logs when writes begin to fail, and when they resume. It returns when ctx ends.
func (d *Disk) Watch(ctx context.Context) {
	wasFailing := false
	for ctx.Err() == nil {
		err := d.Err()
		switch {
		case err == nil && wasFailing:
			d.cfg.Logger.Info("disk writes have resumed")
		case err != nil && !wasFailing:
			d.reportFailure(err)
		}
		wasFailing = err != nil
		wait.Sleep(ctx, d.cfg.LeaderLease/4)
	}
}

func (d *Disk) reportFailure(err error) {
	if d.Health().Failing != nil {
		d.cfg.Events.Add(event.DiskFailing) // Package store has logged the error.
		return
	}
	d.cfg.Events.Add(event.DiskStuck)
	d.cfg.Logger.Error("disk is unresponsive; this node will not lead or start elections until it recovers", "err", err)
}

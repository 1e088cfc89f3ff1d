package adopted

// This file runs the rounds of round.go in the background. A round starts only when this node has every acknowledged write, because a merge
// builds on the present table. Without a leader, the files stay in the queue.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"postraft/ops/api"
	"postraft/ops/check/review"
	"postraft/ops/host/task"
	"postraft/ops/service"
	"postraft/ops/service/auth"
)

// leaderTimeout limits the wait for the leader, and mergeTimeout the rest of a round.
const (
	leaderTimeout = 2 * time.Second
	mergeTimeout  = 10 * time.Minute
)

// A Cluster is what a Monitor needs to merge edits.
type Cluster struct {
	Service  *service.Service
	Reviewer *review.Reviewer
}

// Attach must be called before MergeEdits, Merge and CheckPeriodically.
func (m *Monitor) Attach(cluster Cluster) {
	m.cluster = cluster
}

// MergeEdits merges the edits that WatchOriginals has noticed, until ctx ends.
func (m *Monitor) MergeEdits(ctx context.Context) {
	task.Every(ctx, pollInterval, func() { m.mergeDue(ctx, time.Now) })
}

// mergeDue runs one round, if any file is due. After an error, the files stay in the queue for the next one.
func (m *Monitor) mergeDue(ctx context.Context, now func() time.Time) {
	if len(m.edits.due(now(), m.clusterVersionOf)) == 0 {
		return
	}
	if err := m.awaitLeader(ctx); err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, mergeTimeout)
	defer cancel()
	m.CheckOnce(ctx) // Until the monitor's first check, it is unknown which files are migrated.
	m.mu.Lock()
	defer m.mu.Unlock()

	// The settings and the list of files may have changed since the queue was last asked.
	r := m.newRoundLocked(ctx, api.MergeRequest{}, now)
	r.run(ctx, m.edits.due(now(), m.clusterVersionOf))
}

// errNotCurrent means that this node may lack changes, and so cannot judge an edit yet.
var errNotCurrent = errors.New("no edit can be merged now")

// awaitLeader waits until this node has every write that the leader has acknowledged.
func (m *Monitor) awaitLeader(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	if err := m.cluster.Service.Session(auth.Job()).Barrier(ctx); err != nil {
		return fmt.Errorf("%w: %w", errNotCurrent, err)
	}
	return nil
}

// tableVersion returns the version of a table, or 0 if it is missing.
func (m *Monitor) tableVersion(name string) uint64 {
	if table := m.config.Table(name); table != nil {
		return table.Version
	}
	return 0
}

func (m *Monitor) clusterVersionOf(table string) clusterVersion {
	return clusterVersion{table: m.tableVersion(table), otherFiles: m.trailsSerial()}
}

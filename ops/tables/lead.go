package tables

import (
	"cmp"
	"context"
	"sync"
	"time"

	"postraft/cluster"
	"postraft/dict/base/wait"
	"postraft/fsm"
)

const (
	// maintenanceInterval is how often the leader looks for expired entries and abandoned stages.
	maintenanceInterval = 500 * time.Millisecond

	defaultStageTimeout = time.Minute

	// The leader advances the clock of a table clockStepsPerLifetime times during its
	// expire-after, and at least every maxClockInterval. A failover loses at most one such step.
	clockStepsPerLifetime = 64
	maxClockInterval      = 10 * time.Minute
)

// A Leader does the maintenance that only the cluster's leader may do. It ends temporary entries, removes
// expired entries from caches, and aborts abandoned imports and restores.
type Leader struct {
	// StageTimeout is how long an import or restore may stall before it is aborted. Zero means
	// one minute.
	StageTimeout time.Duration
}

// Lead runs until ctx ends, which is when the node loses leadership. It is meant for
// cluster.Config.Lead.
func (l Leader) Lead(ctx context.Context, node *cluster.Node) {
	m := &maintainer{
		node:         node,
		stageTimeout: cmp.Or(l.StageTimeout, defaultStageTimeout),
	}

	// A cache with many overdue entries must not delay the temporary entries.
	var expiry sync.WaitGroup
	defer expiry.Wait()
	expiry.Go(func() { expireTemporary(ctx, node) })

	for wait.Sleep(ctx, maintenanceInterval) {
		m.expire(ctx)
		m.abortAbandoned(ctx)
	}
}

// expireTemporary ends temporary entries until ctx ends. Each expires at a whole second of the time on which the voters agree.
func expireTemporary(ctx context.Context, node *cluster.Node) {
	if node.WaitForTime(ctx) != nil {
		return
	}
	for {
		for endDueEntries(ctx, node) {
		}
		now := node.Now()
		if !wait.Sleep(ctx, now.Truncate(time.Second).Add(time.Second).Sub(now)) {
			return
		}
	}
}

// endDueEntries commits one command for each table with due entries, and reports whether any has succeeded. A command ends a
// limited number of entries, so other writes and other tables get their turns in between.
func endDueEntries(ctx context.Context, node *cluster.Node) (progressed bool) {
	now := node.Now()
	for name, table := range node.FSM().State().Each() {
		if !table.HasExpired(now) {
			continue
		}
		// After an error, the next second brings another attempt.
		result, err := node.Apply(ctx, &fsm.Command{Body: &fsm.ExpireItems{Table: name, Now: now.Unix()}})
		progressed = progressed || err == nil && result.Status == fsm.Applied
	}
	return progressed
}

// A maintainer holds what a Leader has observed during one term. It ignores errors from raft,
// because the next round tries again.
type maintainer struct {
	node         *cluster.Node
	stageTimeout time.Duration

	stages map[fsm.ID]stageProgress
	clocks map[string]clockReading // by table name
}

// A stageProgress is the index of the last log entry of a stage, and when the leader first saw it.
type stageProgress struct {
	index uint64
	since time.Time
}

// A clockReading is the value of the clock of a table, and when the leader first saw it.
type clockReading struct {
	clock time.Duration
	since time.Time
}

// abortAbandoned aborts the stages that have stalled. The node that sent them has probably stopped.
func (m *maintainer) abortAbandoned(ctx context.Context) {
	previous := m.stages
	m.stages = map[fsm.ID]stageProgress{}
	for id, index := range m.node.FSM().Stages() {
		progress, known := previous[id]
		if !known || progress.index != index {
			progress = stageProgress{index: index, since: time.Now()}
		}
		m.stages[id] = progress
		if time.Since(progress.since) > m.stageTimeout {
			m.node.Apply(ctx, &fsm.Command{Body: &fsm.StageAbort{ID: id}})
		}
	}
}

// expire advances the clocks of the caches, which removes the entries that are due.
//
// Each table has its own clock in the replicated state, because wall clocks are not safe: one
// that is set forward would empty a cache, and one that is set back would keep everything. The
// leader measures with its monotonic clock how long the table's clock has had its value, and
// advances it by that much. A new leader continues from the value in the log.
//
// A table's clock therefore never runs fast. It stops while there is no leader, so entries may
// live longer than configured.
func (m *maintainer) expire(ctx context.Context) {
	previous := m.clocks
	m.clocks = map[string]clockReading{}
	for name, table := range m.node.FSM().State().Each() {
		if !table.Settings.IsCache() {
			continue
		}
		reading, known := previous[name]
		if !known || reading.clock != table.Clock() {
			reading = clockReading{clock: table.Clock(), since: time.Now()}
		}
		m.clocks[name] = reading
		m.expireTable(ctx, name, table, reading)
	}
}

// expireTable advances the clock of one table if a step is due, and removes its overdue entries.
func (m *maintainer) expireTable(ctx context.Context, name string, table *fsm.Table, reading clockReading) {
	clock := reading.clock
	elapsed := time.Since(reading.since)
	if table.Settings.ExpireAfter > 0 && table.Len() > 0 && elapsed >= clockInterval(table.Settings.ExpireAfter) {
		if !m.moveClock(ctx, name, clock, clock+elapsed) {
			return
		}
		// Entries written until now carry the new value, so the next step is measured from here.
		clock += elapsed
		m.clocks[name] = clockReading{clock: clock, since: time.Now()}
	}

	// One command removes a limited number of entries.
	for ctx.Err() == nil && m.hasOverdue(name, clock) {
		if !m.moveClock(ctx, name, clock, clock) {
			return
		}
	}
}

// moveClock commits an Expire command and reports whether it took effect. The command is
// conditional on the old value, so a delayed or repeated one does not count twice.
func (m *maintainer) moveClock(ctx context.Context, name string, from, to time.Duration) bool {
	result, err := m.node.Apply(ctx, &fsm.Command{Body: &fsm.Expire{Table: name, From: from, To: to}})
	return err == nil && result.Status == fsm.Applied
}

// hasOverdue reports whether a table still has the given clock, and entries to remove.
func (m *maintainer) hasOverdue(name string, clock time.Duration) bool {
	table, exists := m.node.FSM().State().Table(name)
	return exists && table.Overdue() && table.Clock() == clock
}

// clockInterval returns the time between two steps of the clock of a table.
func clockInterval(expireAfter time.Duration) time.Duration {
	interval := expireAfter / clockStepsPerLifetime
	return min(max(interval, maintenanceInterval), maxClockInterval)
}

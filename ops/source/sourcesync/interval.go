package sourcesync

import (
	"slices"
	"time"
)

// A changed or deleted entry is served until the next sync, so an adaptive source is read as often as its server can afford.
const (
	// DefaultInterval is the interval of a source without source_interval, and the longest one if it IsAdaptive.
	DefaultInterval = time.Minute

	minAdaptiveInterval = 2 * time.Second

	// costFactor limits reading to a tenth of the time.
	costFactor = 10

	// readTimesKept is how many reads in a row must be slow to lengthen the interval.
	readTimesKept = 3

	// fillCostFactor limits the first fill of a fallback copy to half of the time. It also applies to the agent's own work in a batch.
	fillCostFactor = 2

	// After a failure, the pause is this fraction of the time for which the failure has lasted.
	retryFraction = 4

	intervalPrecision = 100 * time.Millisecond

	// overdueMargin says when a sync counts as hanging: after twice the duration of the previous one, plus this time.
	overdueMargin = 10 * time.Second

	// remoteInterval is the longest time between two steps from another cluster.
	remoteInterval = time.Second
)

// IntervalFor returns the interval of an SQL or LDAP source without source_interval, whose read takes the given time.
func IntervalFor(readTime time.Duration) time.Duration {
	interval := (costFactor * readTime).Round(time.Second)
	return min(max(interval, minAdaptiveInterval), DefaultInterval)
}

// longestInterval returns how long a change of a working source may wait for a sync.
func (t Table) longestInterval() time.Duration {
	if t.Source.IsRemote() {
		return remoteInterval
	}
	return t.Every
}

// shortestInterval returns the interval of a source that is cheap to read.
func (t Table) shortestInterval() time.Duration {
	if t.IsAdaptive {
		return min(minAdaptiveInterval, t.Every)
	}
	return t.Every
}

// hasIntervalOf reports whether two tables have the same source_interval, or both have none.
func (t Table) hasIntervalOf(other Table) bool {
	return t.Every == other.Every && t.IsAdaptive == other.IsAdaptive
}

// intervalFor returns the time from the start of a table's sync, which has just ended, to the start of the next. failingSince is when its
// syncs began to fail.
func (b *batch) intervalFor(t *tableSync, start, failingSince time.Time) time.Duration {
	took := time.Since(start)
	update := t.outcome.Update
	var interval time.Duration
	switch {
	case t.err != nil && !t.holdsOnlyDeletions():
		interval = took + min(retryPause(time.Since(failingSince)), t.src.table.Every)
	case b.database == nil:
		return t.src.usualInterval()
	case slices.ContainsFunc(b.tables, func(other *tableSync) bool { return other.isTooSlow }):
		interval = t.src.usualInterval() // The time has gone into a table that the next batch does not have.
	case update != nil && !update.IsFinished:
		interval = fillCostFactor * took
	case update != nil && update.Pending > 0:
		interval = IntervalFor(b.readResult.Busy) // Withdrawn answers do not wait for source_interval.
	default:
		interval = max(t.src.usualInterval(), min(fillCostFactor*took, t.src.table.Every))
	}
	return max(interval, b.readResult.MinInterval).Round(intervalPrecision)
}

// retryPause returns the pause after a failed sync, given how long the failure has lasted. Meanwhile the table is stale, and Postfix defers
// unknown recipients, so even a long source_interval waits only DefaultInterval.
func retryPause(failingFor time.Duration) time.Duration {
	return min(max(failingFor/retryFraction, minAdaptiveInterval), DefaultInterval)
}

// usualInterval returns the interval after a sync that has succeeded.
func (o *trackedSource) usualInterval() time.Duration {
	if !o.table.IsAdaptive {
		return o.table.Every
	}
	return min(IntervalFor(o.readCost()), o.table.Every)
}

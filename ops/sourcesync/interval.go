package sourcesync

import (
	"time"

	"postraft/ops/api"
)

// Mail for a new mailbox bounces until the next sync, so an adaptive source is read as often as its server can afford.
const (
	// DefaultInterval is the interval of a source without source_interval, and the longest one if it IsAdaptive.
	DefaultInterval = time.Minute

	minAdaptiveInterval = 2 * time.Second

	// costFactor limits reading to a tenth of the time.
	costFactor = 10

	// readTimesKept is how many reads in a row must be slow to lengthen the interval.
	readTimesKept = 3

	// minRetryInterval keeps an adaptive source from flooding a server's log with failed logins.
	minRetryInterval = 5 * time.Second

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

// intervalAfter returns the time from the start of a sync that has ended with err to the start of the next.
func (o *ownSource) intervalAfter(began attempt, err error) time.Duration {
	switch {
	case err == nil && o.table.Source.IsFallback():
		return o.fallbackInterval()
	case !o.table.IsAdaptive:
		return o.table.Every
	case err == nil:
		return min(IntervalFor(o.readCost()), o.table.Every)
	case api.HasKind(err, api.Retry):
		return min(max(IntervalFor(time.Since(began.start)), minRetryInterval), o.table.Every)
	default:
		return o.table.Every // Somebody must fix the error, and each refused import is logged.
	}
}

package reader

// A fallback copy asks for a probe again when the rows behind the answer change. But a query may also depend on something else, such as the
// date. So this file renews every answer once in a period, and spreads that work evenly.
//
// The hash of each probe gives it a position on a circle of 2^64 numbers. A cursor moves around that circle once in each period, and the
// probes that it passes are renewed. With a period of a day, six hours thus stand for a quarter of the numbers. The cursor starts where
// the clock says, so a new reader continues about where the last one has stopped.

import (
	"cmp"
	"math"
	"time"

	"postraft/ops/source/internal/copyfill"
)

const (
	// stablePeriod applies to a query that depends only on its rows. Any other is called volatile, and has the period copyfill.MaxAge.
	stablePeriod = 24 * time.Hour

	// maxRenewalPause is the longest time between two moves of the cursor. Each needs all rows, and lists all probes.
	maxRenewalPause = 5 * time.Minute

	wholeCircle = math.MaxUint64
)

// A renewal is the cursor of one fallback copy. The zero value has not started.
type renewal struct {
	isVolatile bool
	period     time.Duration
	readers    int // see Request.Readers

	cursor uint64    // additions wrap around
	dueAt  time.Time // when the cursor should have been where it is; earlier than its last move if the budget has not sufficed

	filledSince time.Time // when this reader has begun to fill the fallback copy; zero if another one has
}

func (r *renewal) isDue() bool {
	return r.period > 0 && time.Since(r.dueAt) >= min(r.period, stretch(maxRenewalPause, r.readers))
}

// due returns the part of the circle to renew now, as copyfill.Job has it.
func (r *renewal) due(effort Effort) (from, span uint64) {
	switch {
	case r.isVolatile && effort == OnRequest:
		return r.cursor, wholeCircle
	case r.isDue():
		return r.cursor, r.spanOf(time.Since(r.dueAt))
	default:
		return 0, 0
	}
}

// spanOf returns how far the cursor moves in some time.
func (r *renewal) spanOf(elapsed time.Duration) uint64 {
	if elapsed >= r.period {
		return wholeCircle
	}
	return wholeCircle / uint64(r.period.Milliseconds()) * uint64(elapsed.Milliseconds())
}

// timeOf is the inverse of spanOf.
func (r *renewal) timeOf(span uint64) time.Duration {
	return time.Duration(float64(span) / wholeCircle * float64(r.period))
}

// record moves the cursor as far as an update has renewed, and adapts the period to the fallback copy.
func (r *renewal) record(job copyfill.Job, result copyfill.Result) {
	now := time.Now()
	if result.StartsAfresh {
		r.filledSince = now
	}
	isFirst := r.period == 0
	maxAge := copyfill.MaxAge(job.Query, result)
	r.isVolatile = maxAge > 0
	r.period = stretch(cmp.Or(maxAge, stablePeriod), r.readers)

	r.cursor += result.RenewedSpan
	switch {
	case isFirst:
		r.cursor = r.spanOf(now.Sub(now.Truncate(r.period)))
		r.dueAt = now
	case job.RenewSpan > 0 && result.RenewedSpan == job.RenewSpan:
		r.dueAt = now
	default:
		r.dueAt = r.dueAt.Add(r.timeOf(result.RenewedSpan))
	}
}

// oldestAnswer returns the time before which no answer of the fallback copy was given.
func (r *renewal) oldestAnswer() time.Time {
	oldest := r.dueAt.Add(-r.period)
	if r.filledSince.After(oldest) {
		return r.filledSince
	}
	return oldest
}

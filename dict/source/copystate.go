package source

import (
	"math"
	"time"

	"postraft/dict/internal/copyfill"
	"postraft/dict/internal/queryshape"
)

// An answer whose rows have not changed is still asked again now and then, because a query may depend on more than its rows. The probes of
// a copy are spread evenly over all numbers, and the renewal moves through those numbers once in each period. It starts where the clock
// says, so a new reader continues about where the last one has stopped.

const (
	// stablePeriod applies to a query that depends only on its rows.
	stablePeriod = 24 * time.Hour

	// Any other query has one probe renewed in each second, but all of them within these limits.
	minVolatilePeriod = time.Minute
	maxVolatilePeriod = time.Hour

	// maxRenewalPause is the longest time between two steps of the renewal. Each needs all rows, and lists all probes.
	maxRenewalPause = 5 * time.Minute
)

// A copyState is what a Reader remembers of a fallback copy. It only saves work, so losing it does no harm.
type copyState struct {
	definition      string
	hasSecretValues bool

	plan      *queryshape.Plan    // nil until the catalog has been read
	ldapTypes map[string][]string // see ldapTable.returnedTypes

	// These describe the last update.
	input         uint64 // see copyRound.inputOf
	usesSiteNames bool
	pending       int

	isVolatile bool
	period     time.Duration
	renewedAt  time.Time // when the renewal should have reached its position; zero before the first update
	position   uint64
	startedAt  time.Time // when this reader has begun to fill the copy; zero if another one has
}

func newCopyState(query copyfill.Query) *copyState {
	return &copyState{
		definition:      query.Definition,
		hasSecretValues: query.HasSecretValues,
		ldapTypes:       map[string][]string{},
		pending:         1, // The first round must look at the copy.
	}
}

func (s *copyState) isRenewalDue() bool {
	return !s.renewedAt.IsZero() && time.Since(s.renewedAt) >= min(s.period, maxRenewalPause)
}

// dueForRenewal returns the RenewFrom and RenewSpan of a job.
func (s *copyState) dueForRenewal(effort Effort) (from, span uint64) {
	switch {
	case s.isVolatile && effort == OnRequest:
		return s.position, math.MaxUint64
	case s.isRenewalDue():
		return s.position, spanOf(time.Since(s.renewedAt), s.period)
	default:
		return 0, 0
	}
}

// spanOf returns the share of all numbers that a part of a period stands for.
func spanOf(part, period time.Duration) uint64 {
	if part >= period {
		return math.MaxUint64
	}
	return math.MaxUint64 / uint64(period.Milliseconds()) * uint64(part.Milliseconds())
}

func (s *copyState) recordUpdate(job copyfill.Job, result copyfill.Result) {
	now := time.Now()
	s.pending = result.Pending
	if result.StartsAfresh {
		s.startedAt = now
	}
	if result.RenewedSpan == job.RenewSpan && job.RenewSpan > 0 {
		s.renewedAt = now
	} else {
		s.renewedAt = s.renewedAt.Add(time.Duration(float64(result.RenewedSpan) / math.MaxUint64 * float64(s.period)))
	}
	s.position += result.RenewedSpan

	s.isVolatile = job.Query.Plan.IsVolatile || job.Query.HasDomainTables || result.HasDoubt
	s.period = stablePeriod
	if s.isVolatile {
		s.period = min(max(time.Duration(result.Probes)*time.Second, minVolatilePeriod), maxVolatilePeriod)
	}
	if s.renewedAt.IsZero() {
		s.renewedAt = now
		s.position = spanOf(now.Sub(now.Truncate(s.period)), s.period)
	}
}

// oldestAnswer returns the time before which no answer of the copy was given.
func (s *copyState) oldestAnswer() time.Time {
	oldest := s.renewedAt.Add(-s.period)
	if s.startedAt.After(oldest) {
		return s.startedAt
	}
	return oldest
}

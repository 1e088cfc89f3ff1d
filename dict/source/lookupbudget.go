package source

import "time"

// The lookups of a round have a budget, so that the sources are soon read again, and the snapshot does not hold its locks for long. The
// caller pauses between the rounds in proportion to the time that they take.

const (
	// lookupTime is the time for the lookups of a round. Every round reads the rows and lists the probes again. On a large site, the time
	// grows by what that takes, so that at least half of a round makes progress.
	lookupTime        = time.Second
	requestLookupTime = 10 * time.Second // in a round that somebody has requested

	maxLookups        = 50_000
	maxRequestLookups = 100_000

	// An account with an hourly limit spends the reader's share of this time in one round.
	limitedRoundTime = 20 * time.Second
)

// A cost is an amount of lookups.
type cost struct {
	time       time.Duration
	statements int
}

// A lookupBudget limits the lookups of a round, or those of one fallback copy in it.
type lookupBudget struct {
	limit     cost
	spent     cost
	extraTime time.Duration // granted beyond the limit, for listing the keys
}

func (r *round) budgetForLookups() lookupBudget {
	limit := cost{time: max(lookupTime, r.busy), statements: maxLookups}
	if r.request.Effort == OnRequest {
		limit = cost{time: max(requestLookupTime, r.busy), statements: maxRequestLookups}
	}
	if each := r.limits.timeFor(1); each > 0 {
		limit.statements = min(limit.statements, int(limitedRoundTime/each))
	}
	return lookupBudget{limit: limit}
}

// dividedBy returns an equal share of what is left. A share always allows one lookup, so that each fallback copy makes progress.
func (b *lookupBudget) dividedBy(shares int) lookupBudget {
	return lookupBudget{limit: cost{
		time:       max((b.limit.time-b.spent.time)/time.Duration(shares), 1),
		statements: max((b.limit.statements-b.spent.statements)/shares, 1),
	}}
}

func (b *lookupBudget) extend(extra time.Duration) {
	b.extraTime += extra
}

func (b *lookupBudget) subtract(spent cost) {
	b.spent.time += spent.time
	b.spent.statements += spent.statements
}

// chargeFor subtracts what a share has spent. Time beyond the share's limit is left out, so that the other copies do not pay for it.
func (b *lookupBudget) chargeFor(share lookupBudget) {
	b.subtract(cost{time: min(share.spent.time, share.limit.time), statements: share.spent.statements})
}

func (b *lookupBudget) isLeft() bool {
	return b.spent.time < b.limit.time+b.extraTime && b.spent.statements < b.limit.statements
}

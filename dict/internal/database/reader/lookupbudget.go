package reader

// Filling a fallback copy takes one lookup for each key, and may take minutes. So the lookups of a round have a budget, and the rest waits for
// the next round. The other tables are thus soon read again, and the caller can pause in between, to leave the server time for Postfix.

import "time"

const (
	// lookupTime is the time for the lookups of a round. On a large site, it grows to the time that reading the rows has taken.
	lookupTime = time.Second
	maxLookups = 50_000

	// These apply to a round that somebody has requested, and is waiting for.
	requestLookupTime = 10 * time.Second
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
	extraTime time.Duration // granted beyond the limit
}

func (r *round) budgetForLookups() lookupBudget {
	limit := cost{time: max(lookupTime, r.busy), statements: maxLookups}
	if r.request.Effort == OnRequest {
		limit = cost{time: max(requestLookupTime, r.busy), statements: maxRequestLookups}
	}
	if timePerStatement := r.accountLimits.TimeFor(1); timePerStatement > 0 {
		limit.statements = min(limit.statements, int(limitedRoundTime/timePerStatement))
	}
	return lookupBudget{limit: limit}
}

// dividedBy returns an equal share of what is left. A share always allows one lookup, so that each fallback copy makes progress.
func (b *lookupBudget) dividedBy(shares int) lookupBudget {
	timeLeft := b.limit.time - b.spent.time
	statementsLeft := b.limit.statements - b.spent.statements
	return lookupBudget{limit: cost{
		time:       max(timeLeft/time.Duration(shares), time.Nanosecond),
		statements: max(statementsLeft/shares, 1),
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

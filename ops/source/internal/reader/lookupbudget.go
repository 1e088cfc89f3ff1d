package reader

// Filling a fallback copy may take minutes. A round therefore has a budget for lookups, and leaves the rest to the next round. The other
// tables are thus soon read again, and the caller can pause in between, to leave the server time for Postfix.
//
// Each copy gets an equal share of what is left when its turn comes. With a second for two copies, the first gets 500 ms. If it needs only
// 100 ms, the second gets 900 ms.

import "time"

const (
	// lookupTime is the time for the lookups of a round. On a large site, it grows to the time that reading the rows has taken.
	lookupTime = time.Second
	maxLookups = 50_000

	// These apply to a round that somebody has requested, and is waiting for.
	requestLookupTime = 10 * time.Second
	maxRequestLookups = 100_000

	// limitedRoundTime applies to an account with an hourly limit on statements: a round may send as many as the reader is entitled to in
	// this time. If it may send one every two seconds, for example, a round has ten lookups.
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
	extraTime time.Duration // see extend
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

// extend grants time beyond the limit. A copy that has taken long to find its keys thus does not repeat that for only a few lookups.
func (b *lookupBudget) extend(extra time.Duration) {
	b.extraTime += extra
}

func (b *lookupBudget) spend(spent cost) {
	b.spent.time += spent.time
	b.spent.statements += spent.statements
}

// chargeFor spends what a share from dividedBy has spent. Time beyond the share's limit is left out, so that the other copies do not pay for it.
func (b *lookupBudget) chargeFor(share lookupBudget) {
	b.spend(cost{time: min(share.spent.time, share.limit.time), statements: share.spent.statements})
}

func (b *lookupBudget) hasRemaining() bool {
	return b.spent.time < b.limit.time+b.extraTime && b.spent.statements < b.limit.statements
}

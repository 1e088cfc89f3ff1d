package mirror

// Rewriting a local table is expensive, and can make Postfix restart its daemons. This file limits how often that happens.

import "time"

// burst is the number of events that a throttle lets pass without delay after a quiet period.
const burst = 30

// A throttle is a token bucket. Each event takes one of burst tokens, and one token returns per interval. So a script that makes
// 20 changes is not delayed, while an endless stream gets one event per interval.
type throttle struct {
	interval time.Duration
	fullAt   time.Time // when all tokens will have returned
}

// delay returns how long the next event must wait for a token.
func (t *throttle) delay() time.Duration {
	firstTokenAt := t.fullAt.Add(-(burst - 1) * t.interval)
	return max(0, time.Until(firstTokenAt))
}

// count takes a token for an event that happens now.
func (t *throttle) count() {
	now := time.Now()
	if t.fullAt.Before(now) {
		t.fullAt = now
	}
	t.fullAt = t.fullAt.Add(t.interval)
}

package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"postraft/ops/api"
)

// This file checks I17. The clock of the test is the right one.

const (
	shortestLifetime = 3 * time.Second
	longestLifetime  = 8 * time.Second

	earlyLimit = time.Second     // how much too early an entry may end
	lateLimit  = 4 * time.Second // how much too late it may end, while the cluster commits promptly

	// promptRead is the longest time between two answers to consistent reads that shows the cluster to commit promptly.
	promptRead = time.Second
)

// expiries says when I17 applies, and counts the entries that were checked.
type expiries struct {
	mu        sync.Mutex // guards the fields below
	suspended bool       // the agreed time may be wrong
	resumedAt time.Time  // since when it has been right again
	checked   int
}

// suspend exempts all entries that exist until resume is called.
func (e *expiries) suspend() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.suspended = true
}

// resume is called when all clocks are right and the cluster has healed.
func (e *expiries) resume() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.suspended {
		e.suspended = false
		e.resumedAt = time.Now().Add(2 * time.Second) // The leader has to read the clocks, and then to tell the nodes.
	}
}

// covers reports whether I17 has applied ever since a time.
func (e *expiries) covers(since time.Time) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return !e.suspended && since.After(e.resumedAt)
}

func (e *expiries) countChecked() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.checked++
}

// A temporaryEntry is an acknowledged entry that has not been seen to end.
type temporaryEntry struct {
	key            string
	lifetime       time.Duration
	sent, answered time.Time // of the write

	lastSeen time.Time // when the latest read that found it ended
	overdue  time.Time // since when it has been due while the cluster was committing promptly
}

// useTemporaryEntries writes one temporary entry after the other through any node, and reads each until it ends.
func (l *load) useTemporaryEntries(ctx context.Context, worker int) {
	all := l.s.sessions(fmt.Sprint("expirer ", worker))
	var entry *temporaryEntry
	written := 0
	l.each(ctx, 250*time.Millisecond, func() {
		c := all[rand.IntN(len(all))]
		if entry == nil {
			written++
			entry = c.putTemporary(ctx, fmt.Sprintf("temporary-%d-%d", worker, written))
		} else if l.followEntry(ctx, c, entry) {
			entry = nil
		}
	})
}

// putTemporary writes an entry with a random lifetime. It returns nil unless the write is acknowledged. The entry is no ban,
// because lookups would ignore an overdue ban even if the leader had failed to remove it.
func (c *session) putTemporary(ctx context.Context, key string) *temporaryEntry {
	lifetime := (shortestLifetime + rand.N(longestLifetime-shortestLifetime)).Round(time.Second)
	details := api.EntryDetails{Expires: lifetime.String()}
	sent := time.Now()
	var out outcome
	limit := 2 * updateLimit // The client first asks whether the agent knows temporary entries.
	c.timed(limit, operation{what: "put for", table: temporaryTable, key: key, value: details.Expires}, func() string {
		err := c.api.PutWithDetails(ctx, temporaryTable, []byte(key), []byte("OK"), details, false)
		out = outcomeOfAPI(err)
		return answer(out, err)
	})
	if out != done {
		return nil
	}
	answered := time.Now()
	return &temporaryEntry{key: key, lifetime: lifetime, sent: sent, answered: answered, overdue: answered.Add(lifetime)}
}

// followEntry reads an entry once, and reports whether there is nothing more to check about it.
func (l *load) followEntry(ctx context.Context, c *session, e *temporaryEntry) (isFinished bool) {
	asked := time.Now()
	_, out := c.consistentGet(ctx, temporaryTable, e.key)
	now := time.Now()
	if !l.expiries.covers(e.sent) {
		return true
	}
	switch out {
	case absent:
		l.expiries.countChecked()
		if lived := now.Sub(e.sent); lived < e.lifetime-earlyLimit {
			l.s.record.violate("I17", temporaryTable, e.key, "%s was written for %v, and has ended within %v", e.key, e.lifetime, lived)
		}
		return true
	case done:
		// A consistent read commits an entry. Without that, nothing can expire.
		if now.Sub(e.lastSeen) > promptRead && now.After(e.overdue) {
			e.overdue = now
		}
		e.lastSeen = now
		if asked.Sub(e.overdue) > lateLimit {
			l.s.record.violate("I17", temporaryTable, e.key, "%s was written for %v, and still exists after %v", e.key, e.lifetime,
				asked.Sub(e.answered))
			return true
		}
	}
	return false
}

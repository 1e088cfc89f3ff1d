// Package sharing lets identical lookups in an SQL or LDAP table share one answer for a moment.
//
// Postfix repeats itself: cleanup(8) looks up the aliases that smtpd(8) has just looked up, and each domain is resolved twice. A Cache
// answers such repetitions, and makes a lookup wait for an identical one that is under way. It promises two things:
//
//   - No answer is used later than MaxAge after its query was sent.
//   - An address that was rejected, and is then created, is accepted at once. A negative answer is therefore shared only while its subject,
//     the address or domain that Postfix is searching for, is known to exist. A rejected address is not, so it is always looked up.
//
// The caller decides which tables qualify, and never stores a failure.
package sharing

import (
	"bytes"
	"sync"
	"time"
)

// MaxAge is how long after the start of a query its answer may be used.
const MaxAge = 250 * time.Millisecond

const (
	// A Cache has two generations of at most generationBytes each, however many keys it sees.
	generationBytes = 2 << 20

	// entryOverhead is the estimated size of an entry without its request and its reply.
	entryOverhead = 200

	// maxSize limits the size of a request or a reply that is shared.
	maxSize = 16 << 10
)

// A Lookup is a request of a client. A Cache does not keep its slices.
type Lookup struct {
	Request []byte // identical lookups have equal requests
	Subject []byte // see Search
}

// An Answer is the result of a query that has not failed.
type Answer struct {
	Reply      []byte
	IsNegative bool // Postfix may reject mail because of it
}

// A Cache is safe for concurrent use, and its zero value is empty.
type Cache struct {
	mu        sync.Mutex // guards the fields below, and all entries and queries
	current   generation
	previous  generation
	changedAt time.Time // when the database was last seen to have gained something; older answers are not used
}

// A generation has what was recorded during MaxAge, or until it was full. Dropping a whole generation is the only eviction.
type generation struct {
	started  time.Time
	bytes    int
	entries  map[string]*entry    // by request
	existing map[string]time.Time // when each subject was known to exist
}

type entry struct {
	answer  Answer
	askedAt time.Time // when the query for the answer was sent; zero if there is no answer yet
	running *Query    // the latest query that is under way, or nil
}

// A Query is a lookup that is sent to the server. Its owner must call Finish or Abandon.
type Query struct {
	cache   *Cache
	entry   *entry
	sentAt  time.Time
	endedCh chan struct{} // made by the first lookup that waits
}

// Get returns the reply that a lookup may share, or nil. The caller must not change it.
func (c *Cache) Get(lookup Lookup) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.replyLocked(c.findLocked(lookup.Request), lookup)
}

func (c *Cache) findLocked(request []byte) *entry {
	if e := c.current.entries[string(request)]; e != nil {
		return e
	}
	return c.previous.entries[string(request)]
}

func (c *Cache) replyLocked(e *entry, lookup Lookup) []byte {
	if e == nil || !c.isFreshLocked(e.askedAt) || !c.permitsLocked(e.answer, lookup) {
		return nil
	}
	return e.answer.Reply
}

func (c *Cache) isFreshLocked(t time.Time) bool {
	return !t.Before(c.changedAt) && time.Since(t) < MaxAge
}

// permitsLocked reports whether a lookup may share an answer of this kind.
func (c *Cache) permitsLocked(answer Answer, lookup Lookup) bool {
	return !answer.IsNegative ||
		c.isFreshLocked(c.current.existing[string(lookup.Subject)]) ||
		c.isFreshLocked(c.previous.existing[string(lookup.Subject)])
}

// NoteExisting records that an address or a domain has been found in a table that makes it valid, by a lookup that began at a time.
func (c *Cache) NoteExisting(subject []byte, askedAt time.Time) {
	if len(subject) > maxSize {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reserveLocked(entryOverhead + len(subject))
	c.current.existing[string(subject)] = askedAt
}

// reserveLocked accounts for some bytes in the current generation. It first starts a new one if that is due.
func (c *Cache) reserveLocked(size int) {
	if c.current.bytes+size > generationBytes || time.Since(c.current.started) >= MaxAge {
		c.previous = c.current

		// Under a steady load, each generation has about the same size, so its maps need not grow step by step.
		c.current = generation{
			started:  time.Now(),
			entries:  make(map[string]*entry, len(c.previous.entries)),
			existing: make(map[string]time.Time, len(c.previous.existing)),
		}
	}
	c.current.bytes += size
}

// TryBegin announces a query, unless the lookup can share an answer now or soon. In that case it returns nil.
func (c *Cache) TryBegin(lookup Lookup) *Query {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.findLocked(lookup.Request)
	if c.replyLocked(e, lookup) != nil || c.isWorthWaitingLocked(e, lookup) {
		return nil
	}
	return c.beginLocked(e, lookup)
}

// isWorthWaitingLocked reports whether a query is under way whose answer the lookup can expect to share, going by the previous one.
func (c *Cache) isWorthWaitingLocked(e *entry, lookup Lookup) bool {
	return e != nil && e.running != nil && c.isFreshLocked(e.running.sentAt) && c.permitsLocked(e.answer, lookup)
}

func (c *Cache) beginLocked(e *entry, lookup Lookup) *Query {
	if e == nil {
		e = &entry{}
	}
	if len(lookup.Request) <= maxSize {
		c.reserveLocked(entryOverhead + len(lookup.Request) + len(e.answer.Reply))
		c.current.entries[string(lookup.Request)] = e
	}
	e.running = &Query{cache: c, entry: e, sentAt: time.Now()}
	return e.running
}

// GetOrBegin returns either a reply, as Get does, or a query that it has announced. It waits up to MaxAge for a query that is under way.
func (c *Cache) GetOrBegin(lookup Lookup) ([]byte, *Query) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.findLocked(lookup.Request)
	if c.replyLocked(e, lookup) == nil && c.isWorthWaitingLocked(e, lookup) {
		c.awaitLocked(e.running)
	}
	if reply := c.replyLocked(e, lookup); reply != nil {
		return reply, nil
	}
	return nil, c.beginLocked(e, lookup)
}

// awaitLocked releases the lock until a query has ended, or is too old to be shared.
func (c *Cache) awaitLocked(q *Query) {
	if q.endedCh == nil {
		q.endedCh = make(chan struct{})
	}
	endedCh := q.endedCh
	c.mu.Unlock()
	defer c.mu.Lock()
	select {
	case <-endedCh:
	case <-time.After(MaxAge - time.Since(q.sentAt)):
	}
}

// Finish ends the query, and stores a copy of its answer.
func (q *Query) Finish(answer Answer) {
	c := q.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	q.endLocked()
	e := q.entry
	if q.sentAt.Before(e.askedAt) {
		return // A later query has already finished.
	}
	if e.answer.IsNegative && !answer.IsNegative {
		// The subject has just been created, so the negative answers from its other tables may be outdated too.
		c.changedAt = time.Now()
	}
	e.askedAt = q.sentAt
	e.answer = Answer{IsNegative: answer.IsNegative}
	if len(answer.Reply) <= maxSize {
		c.reserveLocked(len(answer.Reply))
		e.answer.Reply = bytes.Clone(answer.Reply)
	}
}

// Abandon ends the query without an answer. The lookups that wait for it then send their own.
func (q *Query) Abandon() {
	q.cache.mu.Lock()
	defer q.cache.mu.Unlock()
	q.endLocked()
}

func (q *Query) endLocked() {
	if q.entry.running == q {
		q.entry.running = nil
	}
	if q.endedCh != nil {
		close(q.endedCh)
	}
}

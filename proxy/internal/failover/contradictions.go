package failover

// A stand-in lags behind its server by seconds, or for as long as the cluster has no quorum. Suppose that an alias is changed, the server
// tells this relay its new target, and then fails before the next sync. The stand-in must not send mail to the previous target again.
//
// So each answer of the server is compared with that of the stand-in, and this file remembers where they have differed. It stores only
// hashes, because keys are personal data, and values may be passwords. A restart forgets them. While the syncs fail, a difference
// therefore also keeps the whole stand-in from answering (lag.go).
//
// Senders choose the keys, so the memory must be bounded. But forgetting a contradiction could misroute mail. So when there are too many,
// they move into Bloom filters, whose only possible error is to defer a key needlessly. That limits one table to about 2 MB.

import (
	"bytes"
	"cmp"
	"hash/maphash"
	"sync"
	"time"
)

const (
	// maxExact is how many contradictions of one stand-in are remembered exactly.
	maxExact = 8192

	// syncTime is how long a change on a working server may take to reach the stand-in, whose syncs can be a minute apart.
	syncTime = 2 * time.Minute

	// domainGracePeriod is how long an operator has to notice the wrong deletion of a domain and stop the server.
	domainGracePeriod = time.Hour
)

// A contradiction says how the server's last answer for a key differs from that of the stand-in.
type contradiction int

const (
	uncontradicted contradiction = iota
	addedOnServer
	changedOnServer
	deletedOnServer
)

// An answerHash identifies an answer to a lookup. The zero value stands for "not found".
type answerHash uint64

type comparison struct {
	askedAt              time.Time
	server, standIn      answerHash
	isStandInUnavailable bool // the stand-in could not be read, for example because the node was starting
}

type keyHistory struct {
	comparison            // the latest one
	lastValue  answerHash // the server's latest answer other than "not found", if any
}

// contradicts says how the server has contradicted an answer of the stand-in.
func (h keyHistory) contradicts(standIn answerHash) contradiction {
	switch {
	case h.server == standIn:
		return uncontradicted
	case standIn == 0:
		return addedOnServer
	case h.lastValue != 0 && h.lastValue != standIn:
		return changedOnServer // This remains true if the key has been deleted since.
	default:
		return deletedOnServer
	}
}

// isLostBeforeSync reports whether the next lookup misses a key that the server has recently found, and that the stand-in still lacks.
func (h keyHistory) isLostBeforeSync(next comparison) bool {
	wasOnlyOnServer := h.server != 0 && h.standIn == 0
	isNowhere := next.server == 0 && next.standIn == 0
	return wasOnlyOnServer && isNowhere && next.askedAt.Sub(h.askedAt) <= domainGracePeriod
}

// mayBeDomain is false for an address, and for the wildcard of a transport table, whose deferral would stop all mail.
func mayBeDomain(key []byte) bool {
	return bytes.ContainsRune(key, '.') && !bytes.ContainsRune(key, '@')
}

// An answerHistory remembers which answers of one stand-in the server has contradicted. It is safe for concurrent use.
type answerHistory struct {
	seed maphash.Seed

	mu    sync.Mutex            // guards the fields below
	exact map[uint64]keyHistory // by the hash of the key; takes precedence over evicted

	// evicted has a filter for each kind of contradiction. An element is a key together with the stand-in's outdated answer, so it stops
	// matching when a sync corrects that answer.
	evicted [deletedOnServer + 1]bloomFilter

	// uncompared has the evicted keys for which the stand-in was unavailable. Any answer for them is in doubt, until a sync must have
	// happened since uncomparedAt.
	uncompared   bloomFilter
	uncomparedAt time.Time

	lastAskedAt time.Time // the server is known to have worked until then
}

func newAnswerHistory() *answerHistory {
	return &answerHistory{seed: maphash.MakeSeed(), exact: map[uint64]keyHistory{}}
}

// hashAnswer ignores the order of a list of values, because a server may return its rows in any order.
func (c *answerHistory) hashAnswer(value []byte, isFound bool) answerHash {
	if !isFound {
		return 0
	}
	var sum uint64
	for hasMore := true; hasMore; {
		var element []byte
		element, value, hasMore = bytes.Cut(value, []byte(","))
		sum += maphash.Bytes(c.seed, element)
	}
	return answerHash(sum | 1) // The result must not be zero.
}

// record remembers the latest answer of the server, and what the stand-in has at that time.
func (c *answerHistory) record(key []byte, answers comparison) {
	keyHash := maphash.Bytes(c.seed, key)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastAskedAt = answers.askedAt
	previous := c.exact[keyHash]
	if answers.askedAt.Before(previous.askedAt) {
		return // A slow reply has been overtaken by a newer one.
	}
	if answers.isStandInUnavailable {
		answers.standIn = previous.standIn
	}
	if previous.isLostBeforeSync(answers) && mayBeDomain(key) {
		// The deletion may be a mistake, and no sync will report it. Keeping the previous answer defers the domain in an outage.
		return
	}

	// Nothing can be removed from a filter. So if one says otherwise, even an agreement must be remembered.
	isAgreement := answers.server == answers.standIn && !answers.isStandInUnavailable
	if isAgreement && c.findEvictedLocked(keyHash, answers.standIn) == uncontradicted {
		delete(c.exact, keyHash)
		return
	}
	c.exact[keyHash] = keyHistory{comparison: answers, lastValue: cmp.Or(answers.server, previous.lastValue)}
	if len(c.exact) > maxExact {
		c.evictAllLocked()
	}
}

// find says whether the server has contradicted the answer that the stand-in has for a key now.
func (c *answerHistory) find(key []byte, standIn answerHash) contradiction {
	keyHash := maphash.Bytes(c.seed, key)
	c.mu.Lock()
	defer c.mu.Unlock()
	evicted := c.findEvictedLocked(keyHash, standIn)
	history, isKnown := c.exact[keyHash]
	switch {
	case !isKnown:
		return evicted
	case standIn != history.standIn && c.hadTimeToSyncLocked(history.askedAt):
		// A sync has stored a newer answer. Shortly after the lookup, it might have stored one that it had read before.
		return uncontradicted
	case history.lastValue == 0 && evicted == changedOnServer && standIn != 0:
		return changedOnServer // The key was changed before the eviction, and deleted after it.
	default:
		return history.contradicts(standIn)
	}
}

// hadTimeToSyncLocked reports whether the server has kept working long enough after some time for a sync to read it.
func (c *answerHistory) hadTimeToSyncLocked(since time.Time) bool {
	return c.lastAskedAt.Sub(since) > syncTime
}

func (c *answerHistory) evictAllLocked() {
	if c.hadTimeToSyncLocked(c.uncomparedAt) {
		c.uncompared = bloomFilter{}
	}
	for keyHash, history := range c.exact {
		if kind := history.contradicts(history.standIn); kind != uncontradicted {
			c.evicted[kind].add(c.filterElement(keyHash, history.standIn))
		}
		if history.isStandInUnavailable {
			c.uncompared.add(keyHash)
			c.uncomparedAt = c.lastAskedAt
		}
	}
	clear(c.exact)
}

func (c *answerHistory) findEvictedLocked(keyHash uint64, standIn answerHash) contradiction {
	if c.uncompared.mayContain(keyHash) && !c.hadTimeToSyncLocked(c.uncomparedAt) {
		return changedOnServer
	}
	candidates := []contradiction{changedOnServer, deletedOnServer}
	if standIn == 0 {
		candidates = []contradiction{addedOnServer}
	}
	element := c.filterElement(keyHash, standIn)
	for _, kind := range candidates {
		if c.evicted[kind].mayContain(element) {
			return kind
		}
	}
	return uncontradicted
}

func (c *answerHistory) filterElement(keyHash uint64, standIn answerHash) uint64 {
	return maphash.Comparable(c.seed, [2]uint64{keyHash, uint64(standIn)})
}

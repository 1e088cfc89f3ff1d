package failover

// A stand-in is a raft table that answers while an SQL or LDAP server is down. It lags behind that server by seconds, or for as long as the
// cluster has no quorum. Suppose that an alias is changed, the server tells this relay its new target, and then fails before the next sync.
// The stand-in must not send mail to the previous target again.
//
// So each answer of the server is compared with that of the stand-in, and this file remembers where they have differed. It stores only
// hashes, because keys are personal data, and values may be passwords. A restart forgets them.
//
// Senders choose the keys, so the memory must be bounded. But forgetting a contradiction could misroute mail. So when there are too many,
// they move into Bloom filters, whose only possible error is to defer a key needlessly. That limits one table to about 1 MB.

import (
	"bytes"
	"hash/maphash"
	"sync"
)

// maxExact is how many contradictions of one stand-in are remembered exactly.
const maxExact = 8192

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

// A comparison has the two answers for one key.
type comparison struct {
	server, standIn answerHash
}

func (c comparison) contradiction() contradiction {
	switch {
	case c.server == c.standIn:
		return uncontradicted
	case c.standIn == 0:
		return addedOnServer
	case c.server == 0:
		return deletedOnServer
	default:
		return changedOnServer
	}
}

// contradictions remembers which answers of one stand-in the server has contradicted. It is safe for concurrent use.
type contradictions struct {
	seed maphash.Seed

	mu    sync.Mutex            // guards the fields below
	exact map[uint64]comparison // by the hash of the key; takes precedence over evicted

	// evicted has a filter for each kind of contradiction. An element is a key together with the stand-in's outdated answer, so it stops
	// matching when a sync corrects that answer.
	evicted [deletedOnServer + 1]bloomFilter
}

func newContradictions() *contradictions {
	return &contradictions{seed: maphash.MakeSeed(), exact: map[uint64]comparison{}}
}

// hashAnswer ignores the order of a list of values, because a server may return its rows in any order.
func (c *contradictions) hashAnswer(value []byte, isFound bool) answerHash {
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
func (c *contradictions) record(key []byte, answers comparison) {
	keyHash := maphash.Bytes(c.seed, key)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.recordLocked(keyHash, answers)
}

// recordServerOnly is record while the stand-in has no answer for the key. It assumes that the stand-in will have the same answer as at
// the last contradiction, or else will lack the key.
func (c *contradictions) recordServerOnly(key []byte, server answerHash) {
	keyHash := maphash.Bytes(c.seed, key)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.recordLocked(keyHash, comparison{server: server, standIn: c.exact[keyHash].standIn})
}

func (c *contradictions) recordLocked(keyHash uint64, answers comparison) {
	// Nothing can be removed from a filter. So if one says otherwise, even an agreement must be remembered.
	if answers.server == answers.standIn && c.findEvictedLocked(keyHash, answers.standIn) == uncontradicted {
		delete(c.exact, keyHash)
		return
	}
	c.exact[keyHash] = answers
	if len(c.exact) > maxExact {
		c.evictAllLocked()
	}
}

// find says whether the server has contradicted the answer that the stand-in has for a key now.
func (c *contradictions) find(key []byte, standIn answerHash) contradiction {
	keyHash := maphash.Bytes(c.seed, key)
	c.mu.Lock()
	defer c.mu.Unlock()
	if last, ok := c.exact[keyHash]; ok {
		// Only the server's own answer ends the doubt. A sync may also store a third one, which it had read before.
		return comparison{server: last.server, standIn: standIn}.contradiction()
	}
	return c.findEvictedLocked(keyHash, standIn)
}

func (c *contradictions) evictAllLocked() {
	for keyHash, answers := range c.exact {
		if kind := answers.contradiction(); kind != uncontradicted {
			c.evicted[kind].add(c.filterElement(keyHash, answers.standIn))
		}
	}
	clear(c.exact)
}

func (c *contradictions) findEvictedLocked(keyHash uint64, standIn answerHash) contradiction {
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

func (c *contradictions) filterElement(keyHash uint64, standIn answerHash) uint64 {
	return maphash.Comparable(c.seed, [2]uint64{keyHash, uint64(standIn)})
}

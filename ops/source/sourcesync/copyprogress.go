package sourcesync

// For a fallback copy, each batch computes an update, which is a set of edits that builds on the result of the previous one. This file has
// what the node must remember in between.

import (
	"sync"
	"time"

	"postraft/fsm/packed"
)

// maxReported limits the keys that wait for the next batch. A relay reports a key again if it still differs.
const maxReported = 2000

// A copyProgress is what the reader of a fallback copy keeps between two batches. The zero value is ready to use, and it is safe for
// concurrent use.
type copyProgress struct {
	mu       sync.Mutex // guards the fields below
	reported []string   // the keys for which a relay has got another answer from the server than from the copy
	hasNews  bool       // a relay has reported keys since the last batch began

	digest      packed.Digest // of the entries after the last update; zero forces a full comparison
	replacement *packed.Table // the entries for a new query, until they are complete enough to be committed

	// These are for the status.
	batches      uint64 // that have succeeded
	oldestAnswer time.Time
	totalBusy    time.Duration
}

// queueKeys makes the next batch look up some keys. It returns the number of batches so far, by which a relay can tell when that is done.
func (c *copyProgress) queueKeys(keys []string) (batches uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reported = append(c.reported, keys[:min(len(keys), maxReported-len(c.reported))]...)
	return c.batches
}

// noteNews makes the next batch urgent. The reported keys may show that the copy infers wrong answers, on all nodes.
func (c *copyProgress) noteNews() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hasNews = true
}

func (c *copyProgress) isUrgent() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.hasNews
}

func (c *copyProgress) takeReported() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	keys := c.reported
	c.reported = nil
	c.hasNews = false
	return keys
}

// matchesLastUpdate reports whether some entries, which may be nil, are those of the last update.
func (c *copyProgress) matchesLastUpdate(entries *packed.Table) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return entries != nil && entries.Digest() == c.digest
}

func (c *copyProgress) recordUpdate(entries *packed.Table) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.digest = entries.Digest()
}

// discardUpdate is for a batch that has not committed its update. It puts back the keys which that batch has taken, and clears the digest,
// so that no entries match it, and the next batch computes the update again.
func (c *copyProgress) discardUpdate(reported []string) {
	c.queueKeys(reported)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.digest = packed.Digest{}
}

func (c *copyProgress) recordBatch(oldestAnswer time.Time, busy time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.batches++
	c.oldestAnswer = oldestAnswer
	c.totalBusy += busy
}

// fillProgress sets the fields of the status that only a fallback copy has.
func (c *copyProgress) fillProgress(p *progress) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p.OldestAnswer = c.oldestAnswer
	p.TotalBusy = c.totalBusy
}

func (c *copyProgress) currentReplacement() *packed.Table {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.replacement
}

func (c *copyProgress) setReplacement(entries *packed.Table) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.replacement = entries
}

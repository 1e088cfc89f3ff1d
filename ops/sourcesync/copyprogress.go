package sourcesync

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
	reported []string
	hasNews  bool // a relay has reported keys since the last batch began

	digest      packed.Digest // of the entries after the last update; zero if that was not committed
	replacement *packed.Table // for a new query, while the table still has the answers for the previous one

	batches      uint64 // that have succeeded
	oldestAnswer time.Time
	totalBusy    time.Duration
}

// report makes the next batch ask for some keys. It returns the number of batches so far.
func (c *copyProgress) report(keys []string) (batches uint64) {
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

// isResult reports whether some entries, which may be nil, are those of the last update.
func (c *copyProgress) isResult(entries *packed.Table) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return entries != nil && entries.Digest() == c.digest
}

func (c *copyProgress) recordUpdate(entries *packed.Table) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.digest = entries.Digest()
}

// discardUpdate makes the next batch update the copy, and ask for the keys that this one has taken.
func (c *copyProgress) discardUpdate(reported []string) {
	c.report(reported)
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

// addProgress completes the progress of the copy's source.
func (c *copyProgress) addProgress(p *progress) {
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

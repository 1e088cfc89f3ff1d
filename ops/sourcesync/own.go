package sourcesync

import (
	"slices"
	"strings"
	"sync"
	"time"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// An ownSource is a source that this node defines, with what the node has learned about it. It is safe for concurrent use.
type ownSource struct {
	table            Table
	postfixConfigDir string
	order            orderTracker

	mu        sync.Mutex // guards the fields below
	state     sourceReport
	progress  progress
	readTimes []time.Duration // of the latest reads, oldest first
}

// A progress is the part of a source's state that changes with every sync. It is therefore not on the board.
type progress struct {
	Read    time.Time `json:"read,omitzero"` // start of the last successful sync
	Entries int       `json:"entries"`
	Every   string    `json:"every"` // the current interval
}

// report returns what the other nodes should know.
func (o *ownSource) report() sourceReport {
	o.mu.Lock()
	defer o.mu.Unlock()
	report := o.state
	report.Source = o.table.Source.String()
	report.Every = dict.FormatDuration(o.table.longestInterval())
	return report
}

func (o *ownSource) currentProgress() progress {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.progress
}

// setDigest records the outcome of reading the definition. After an error, the last digest remains.
func (o *ownSource) setDigest(digest string, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.state.Unusable = publishable(err)
	if err == nil && digest != o.state.Digest {
		o.state.Digest = digest
		o.state.HasRead = false
		o.state.CanTakeOver = false
	}
}

// An attempt is the beginning of a sync.
type attempt struct {
	start  time.Time
	digest string // of the definition at that time
}

func (o *ownSource) begin() attempt {
	return attempt{start: time.Now(), digest: o.report().Digest}
}

// recordSync records the outcome of a sync by the reader.
func (o *ownSource) recordSync(began attempt, result tables.ImportResult, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.state.Failure = publishable(err)
	if err != nil {
		return
	}
	o.state.HasRead = began.digest == o.state.Digest
	if began.start.After(o.progress.Read) {
		o.progress.Read = began.start
		o.progress.Entries = result.Imported()
	}
}

// recordTrial records the outcome of a dry run by a node that is not the reader.
func (o *ownSource) recordTrial(began attempt, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.state.CanTakeOver = err == nil && began.digest == o.state.Digest
}

// recordRead records a successful read: how long it took, and which settings it could not honour.
func (o *ownSource) recordRead(took time.Duration, notices []string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.state.Notices = strings.Join(notices, "; ")
	o.readTimes = append(o.readTimes, took)
	o.readTimes = o.readTimes[max(0, len(o.readTimes)-readTimesKept):]
}

// readCost returns how long a read takes when nothing delays it, or 0 until that is known. The first read of a cold server
// must not delay new mailboxes for a minute.
func (o *ownSource) readCost() time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.readTimes) < readTimesKept {
		return 0
	}
	return slices.Min(o.readTimes)
}

func (o *ownSource) setInterval(interval time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.progress.Every = dict.FormatDuration(interval)
}

// forgetOutcomes is called when the node stops reading or trying, because nothing would correct them afterwards.
func (o *ownSource) forgetOutcomes() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.state.Failure = nil
	o.state.CanTakeOver = false
}

// publishable returns an error with its advice, in a form that JSON preserves. It returns nil for nil.
func publishable(err error) *api.Error {
	if err == nil {
		return nil
	}
	advised := api.ForOperator(err)
	return &api.Error{Kind: advised.Kind, Text: advised.Text, Next: advised.Next}
}

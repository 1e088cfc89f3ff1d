package source

import (
	"context"
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"postraft/dict"
)

// maxReported limits the keys that wait for the next reading.
const maxReported = 2000

// A Prober reads one source that IsFallback, and keeps its entries in memory. Each reading is a round of a Reader with only that table. The
// zero value is ready to use, and it is safe for concurrent use.
//
// Deprecated: Use a [Reader], with which the tables of a database share one connection and show one moment.
type Prober struct {
	roundMu sync.Mutex // held during a round; guards reader and entries
	reader  *Reader
	entries fallbackEntries

	mu       sync.Mutex // guards the fields below
	reported []string
	progress ProberProgress
}

// A ProberProgress describes the last round that has succeeded.
//
// Deprecated: Use a [Reader].
type ProberProgress struct {
	Rounds       uint64        // the number of rounds
	IsFinished   bool          // the first pass is over
	Busy         time.Duration // how long the round has used the connection
	TotalBusy    time.Duration // the same for all rounds
	OldestAnswer time.Time     // zero if that is not known
}

// Progress returns the state after the last reading.
func (p *Prober) Progress() ProberProgress {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.progress
}

// Report makes the next reading look at keys for which the server has given another answer than the fallback copy.
func (p *Prober) Report(keys []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.reported = append(p.reported, keys[:min(len(keys), maxReported-len(p.reported))]...)
}

// Reset frees what the Prober knows. The next reading starts from the stored fallback copy. Reset does nothing during a reading, which may
// hang.
func (p *Prober) Reset() {
	if !p.roundMu.TryLock() {
		return
	}
	defer p.roundMu.Unlock()
	p.reader = nil
	p.entries = nil
}

func (p *Prober) takeReported() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	keys := p.reported
	p.reported = nil
	return keys
}

// Read returns the next version of a fallback copy. stored has the entries of the present one, and is nil if there is none. find is as for
// Source.Read.
func (p *Prober) Read(ctx context.Context, from Source, stored iter.Seq2[[]byte, []byte], find Finder) (*Reading, error) {
	p.roundMu.Lock()
	defer p.roundMu.Unlock()
	if p.reader == nil {
		p.reader = &Reader{}
		p.entries = newFallbackEntries(stored)
	}

	table := RoundTable{Source: from, Rows: new(atomic.Int64), Stored: p.entries, Reported: p.takeReported()}
	result := p.reader.Read(ctx, Round{Tables: []RoundTable{table}, Find: find, Effort: AllTables})
	outcome := result.Outcomes[0]
	if outcome.Err != nil {
		p.Report(table.Reported)
		return nil, outcome.Err
	}
	if outcome.Update != nil {
		p.entries = p.entries.after(outcome.Update)
	}
	p.recordRound(outcome, result.Busy)
	return &Reading{Content: p.entries, Host: outcome.Host}, nil
}

func (p *Prober) recordRound(outcome Outcome, busy time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.progress.Rounds++
	p.progress.Busy = busy
	p.progress.TotalBusy += busy
	p.progress.OldestAnswer = outcome.OldestAnswer
	if outcome.Update != nil {
		p.progress.IsFinished = outcome.Update.IsFinished
	}
}

// fallbackEntries is one version of a fallback copy. It implements StoredFallback and dict.Content, and keeps each key as it was asked.
type fallbackEntries map[string]string

var _ dict.Content = fallbackEntries(nil)

func newFallbackEntries(stored iter.Seq2[[]byte, []byte]) fallbackEntries {
	entries := fallbackEntries{}
	if stored == nil {
		return entries
	}
	for key, value := range stored {
		entries[string(key)] = string(value)
	}
	return entries
}

func (e fallbackEntries) after(update *FallbackUpdate) fallbackEntries {
	next := fallbackEntries{}
	if !update.StartsAfresh {
		maps.Copy(next, e)
	}
	maps.Copy(next, update.Edits)
	maps.DeleteFunc(next, func(_, value string) bool { return value == "" })
	return next
}

func (e fallbackEntries) Get(key []byte) (value []byte, ok bool) {
	text, ok := e[string(key)]
	return []byte(text), ok
}

func (e fallbackEntries) All() iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for _, key := range slices.Sorted(maps.Keys(e)) {
			if !yield([]byte(key), []byte(e[key])) {
				return
			}
		}
	}
}

func (e fallbackEntries) Len() int      { return len(e) }
func (e fallbackEntries) IsBlank() bool { return len(e) == 0 }

func (e fallbackEntries) Bytes() int64 {
	var total int64
	for key, value := range e {
		total += int64(len(key) + len(value))
	}
	return total
}

package sourcesync

// This file finds the tables that share a database, so that a node reads them with one connection. assign.go makes one node read them all.
//
// The tables of a database are read one after the other on one connection, so a slow query holds up all of them. A query that returns rows
// without end would do so until its sync times out. So each table is in one of two lanes, which have a connection and a scheduler each:
//
//   - The quick lane reads its tables together, and allows each query quickLimit. All tables begin there.
//   - The slow lane reads one table at a time, and allows it the whole timeout of a sync.
//
// A table that exceeds the limit moves to the slow lane, and is read again at once. It returns when a sync has been quick. On most sites the
// slow lane is empty, and has no connection.

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"postraft/dict/base/wait"
	"postraft/ops/source"
	"postraft/ops/source/internal/loginpause"
)

// A databaseReader reads the tables in one lane of a database for this node.
type databaseReader struct {
	readerKey
	reader    source.Reader
	pause     loginpause.Pause
	batchLock wait.Lock // is held during a batch, from its read to its commit
}

type readerKey struct {
	login string // see source.Source.Login
	lane  lane
}

// lock waits for the running batch. The reader may be nil, as that of a command is.
func (d *databaseReader) lock(ctx context.Context) (unlock func(), err error) {
	if d == nil {
		return func() {}, nil
	}
	if err := d.batchLock.Acquire(ctx); err != nil {
		return nil, err
	}
	return d.batchLock.Release, nil
}

// databaseReaders holds the readers of this node's sources. A reader outlasts the node's jobs, because it remembers a refused login. The
// zero value has none, and it is safe for concurrent use.
type databaseReaders struct {
	mu    sync.Mutex // guards byKey
	byKey map[readerKey]*databaseReader
}

// of returns the reader for a source, or nil if that is not in a database.
func (r *databaseReaders) of(src *trackedSource) *databaseReader {
	if !src.isInDatabase() {
		return nil
	}
	key := src.readerKey()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byKey == nil {
		r.byKey = map[readerKey]*databaseReader{}
	}
	if r.byKey[key] == nil {
		r.byKey[key] = &databaseReader{readerKey: key, batchLock: wait.NewLock()}
	}
	return r.byKey[key]
}

// prune forgets the readers whose logins no source has any more.
func (r *databaseReaders) prune(sources map[string]*trackedSource) {
	inUse := map[string]bool{}
	for _, src := range sources {
		inUse[src.currentLogin()] = true
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.byKey, func(key readerKey, _ *databaseReader) bool { return !inUse[key.login] })
}

func (o *trackedSource) isInDatabase() bool {
	return o.table.Source.IsServer() || o.table.Source.IsFallback()
}

// refreshLogin reads the login of a source again. If its file cannot be read, the last login remains.
func (s *Syncer) refreshLogin(ctx context.Context, src *trackedSource) {
	login, err := runAbandonable(ctx, &s.reads, src.table.Table, func() (*string, error) { return new(src.table.Source.Login()), nil })
	if err == nil {
		src.setLogin(*login)
	}
}

// tablesOf returns the sources in a database for which this node has a role, in both lanes, sorted by table.
func (c *Coordinator) tablesOf(ctx context.Context, database *databaseReader, wanted role) []*trackedSource {
	var found []*trackedSource
	for src, assigned := range c.rolesBySource() {
		if assigned != wanted || !src.isInDatabase() || src.currentLogin() != database.login {
			continue
		}
		c.syncer.refreshLogin(ctx, src)
		if src.currentLogin() == database.login {
			found = append(found, src)
		}
	}
	slices.SortFunc(found, func(a, b *trackedSource) int { return strings.Compare(a.table.Table, b.table.Table) })
	return found
}

// quickLimit also bounds how long the server keeps its locks for a reader that vanishes during a query.
const quickLimit = 10 * time.Second

// A lane is one of the two connections to a database.
type lane int

const (
	quickLane lane = iota
	slowLane
)

// chooseLane moves a table that has just been read to the other lane, if it belongs there.
func (b *batch) chooseLane(t *tableSync) {
	if b.database.lane == quickLane {
		if errors.Is(t.outcome.Err, source.ErrTooSlow) {
			t.isTooSlow = true
			t.src.setLane(slowLane)
		}
		return
	}

	// A fallback copy without an update may have skipped its large tables, so its time says nothing. The margin keeps a table from
	// changing lanes back and forth.
	hasReadAll := t.outcome.Reading != nil || t.outcome.Update != nil
	if hasReadAll && b.readResult.Busy < quickLimit/2 {
		t.src.setLane(quickLane)
	}
}

func (o *trackedSource) setLane(next lane) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.lane = next
}

// readerKey says which databaseReader reads the source now.
func (o *trackedSource) readerKey() readerKey {
	o.mu.Lock()
	defer o.mu.Unlock()
	return readerKey{login: o.login, lane: o.lane}
}

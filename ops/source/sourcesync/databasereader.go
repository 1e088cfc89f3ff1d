package sourcesync

// A node does not open a connection for each table. All tables with the same login share a databaseReader, or two if some of them are slow
// (see lanes.go). For example, alias.cf and mailbox.cf with the same hosts, user and password are read on one connection.
//
// Invariant: a reader is kept for as long as some source has its login. It remembers that the server has refused the login, and a new
// reader would repeat the attempt at once, until the server locks the account.

import (
	"context"
	"maps"
	"sync"

	"postraft/dict/base/wait"
	"postraft/ops/source"
	"postraft/ops/source/internal/loginpause"
)

// A databaseReader reads some tables of one database, one batch at a time. A batch is one sync of the tables that are due together.
type databaseReader struct {
	readerKey
	reader    source.Reader
	pause     loginpause.Pause
	batchLock wait.Lock // is held during a batch, from its read to its commit
}

// A readerKey identifies a databaseReader.
type readerKey struct {
	login string // see source.Source.Login
	lane  lane
}

// lock waits until no batch is running. A source that is a command has a nil reader, and never waits.
func (d *databaseReader) lock(ctx context.Context) (unlock func(), err error) {
	if d == nil {
		return func() {}, nil
	}
	if err := d.batchLock.Acquire(ctx); err != nil {
		return nil, err
	}
	return d.batchLock.Release, nil
}

// databaseReaders holds the readers of this node's sources. The zero value is empty, and it is safe for concurrent use.
type databaseReaders struct {
	mu    sync.Mutex // guards byKey
	byKey map[readerKey]*databaseReader
}

// of returns the reader for a source, and creates it on first use. It returns nil for a source that is not in a database.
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

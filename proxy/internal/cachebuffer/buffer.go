package cachebuffer

import (
	"container/list"
	"sync"

	"postraft/dict"
	"postraft/dict/wait"
)

// A Buffer holds one relay's recent writes to Postfix's caches, in front of the raft tables through which the relays share them.
// Its methods never wait for the network, and may be called from any goroutine. They keep none of the caller's slices.
type Buffer struct {
	tables    Tables
	maxBytes  int
	changedCh chan struct{} // see Changed

	mu      sync.Mutex // guards the fields below
	entries map[entryID]*entry
	bytes   int // the sum of the sizes of the entries

	// Each entry is in one of these queues, which have the oldest entry first.
	updates   list.List // to be sent to the leader
	deletions list.List // to be sent too, even while the raft tables are too full for updates
	probes    list.List // states of verify(8)'s probes, which are never sent

	inFlight map[entryID]*entry // the batch that is being sent; its entries may have left the buffer since
	needed   map[string]bool    // see Need

	buffered uint64 // see Counts
	dropped  uint64
}

// New returns an empty buffer that takes at most maxBytes of memory. If tables is nil, the buffer is the whole cache.
func New(tables Tables, maxBytes int) *Buffer {
	if tables == nil {
		tables = noTables{}
	}
	return &Buffer{
		tables:    tables,
		maxBytes:  max(maxBytes, 0),
		changedCh: make(chan struct{}, 1),
		entries:   map[entryID]*entry{},
		inFlight:  map[entryID]*entry{},
		needed:    map[string]bool{},
	}
}

// Lookup returns the buffered value of a key, or else that of the raft table.
func (b *Buffer) Lookup(table string, key []byte) (value []byte, found bool, err error) {
	if err := b.tables.CheckRead(table); err != nil {
		return nil, false, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	current := b.readLocked(entryID{table: table, key: string(key)})
	return []byte(current.text), current.exists, nil
}

// Next returns the entry after a key in the raft table. Postfix scans a cache only to delete old entries, so it need not see the buffer.
func (b *Buffer) Next(table string, after []byte) (key, value []byte, found bool, err error) {
	if err := b.tables.CheckRead(table); err != nil {
		return nil, nil, false, err
	}
	key, value, found = b.tables.Next(table, after)
	return key, value, found, nil
}

// Update stores a value. It fails only if the raft table could never take the entry.
func (b *Buffer) Update(table string, key, value []byte) error {
	if err := dict.CheckEntry(key, value); err != nil {
		return err
	}
	if err := b.tables.CheckWrite(table); err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.writeLocked(entryID{table: table, key: string(key)}, optional{text: string(value), exists: true})
	b.buffered++
	b.needed[table] = true
	wait.Wake(b.changedCh)
	return nil
}

// Delete deletes a key, and reports whether it existed.
func (b *Buffer) Delete(table string, key []byte) (found bool, err error) {
	return b.deleteMatching(table, key, func(string) bool { return true })
}

// DeleteIf is like Delete, but keeps a key whose value is not the one that the caller has seen.
func (b *Buffer) DeleteIf(table string, key, seen []byte) (found bool, err error) {
	return b.deleteMatching(table, key, func(value string) bool { return value == string(seen) })
}

func (b *Buffer) deleteMatching(table string, key []byte, matches func(value string) bool) (found bool, err error) {
	if err := b.tables.CheckWrite(table); err != nil {
		return false, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	id := entryID{table: table, key: string(key)}
	current := b.readLocked(id)
	if current.exists && matches(current.text) {
		b.writeLocked(id, optional{})
		b.buffered++
		wait.Wake(b.changedCh)
	}
	return current.exists, nil
}

// Forget removes the buffered write of a key that an operator is about to delete from the raft table.
func (b *Buffer) Forget(table string, key []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	id := entryID{table: table, key: string(key)}
	if b.inFlight[id] != nil {
		// That write cannot be recalled, and may reach the leader after the operator's deletion. So another deletion must follow it.
		b.writeLocked(id, optional{})
		wait.Wake(b.changedCh)
		return
	}
	if e := b.entries[id]; e != nil {
		b.removeLocked(e)
	}
}

// Counts describe a Buffer.
type Counts struct {
	Buffered uint64 // writes that it has accepted
	Dropped  uint64 // writes that it has discarded because it was full
	Waiting  int    // writes that are still to be committed
	Bytes    int    // its estimated memory
}

// Counts returns the current counts.
func (b *Buffer) Counts() Counts {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.expireProbesLocked()
	return Counts{
		Buffered: b.buffered,
		Dropped:  b.dropped,
		Waiting:  b.updates.Len() + b.deletions.Len(),
		Bytes:    b.bytes,
	}
}

package cachebuffer

import (
	"container/list"
	"slices"
	"sync"

	"postraft/dict"
	"postraft/dict/base/wait"
	"postraft/proxy/proxystats"
)

// A Buffer holds one relay's recent writes to Postfix's caches, in front of the raft tables through which the relays share them.
// Its methods never wait for the network, and may be called from any goroutine. They keep none of the caller's slices.
type Buffer struct {
	tables    Tables
	maxBytes  int
	changedCh chan struct{} // see Changed

	mu             sync.Mutex // guards the fields below
	entries        map[entryID]*entry
	bytes          int // the sum of the sizes of the entries
	rejectionBytes int // the part of that sum for the rejections

	// Each entry is in one of these queues, which have the oldest entry first.
	updates    list.List // to be sent to the leader
	deletions  list.List // to be sent too, even while the raft tables are too full for updates
	probes     list.List // states of verify(8)'s probes, which are never sent
	rejections list.List // addresses that verify(8) has found invalid, which are never sent either

	inFlight map[entryID]*entry // the batch that is being sent; its entries may have left the buffer since
	needed   map[string]bool    // see Need

	buffered uint64 // see proxystats.CacheCounts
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

// Lookup returns the buffered value of a key, or else that of the raft table. It never returns the rejection of another relay.
func (b *Buffer) Lookup(table string, key []byte) (value []byte, found bool, err error) {
	if err := b.tables.CheckRead(table); err != nil {
		return nil, false, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	e, current := b.findLocked(entryID{table: table, key: string(key)})
	switch {
	case e != nil:
		return []byte(e.value.text), e.value.exists, nil
	case current.isIgnored():
		return nil, false, nil
	default:
		return []byte(current.value.text), current.value.exists, nil
	}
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
	e, committed := b.findLocked(id)
	current := committed.value // This includes a value that lookups ignore, so that the daemon's cleanup removes it.
	if e != nil {
		current = e.value
	}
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

// ForgetAddresses makes verify(8) probe some addresses again, and reports whether this relay had rejected one of them. Unlike Forget, it
// also removes the local entries of other spellings: verify(8) stores Ann@example.com as the sender has written it, and an operator cannot
// list the buffer to find that out. It therefore reads the whole buffer.
func (b *Buffer) ForgetAddresses(table string, addresses [][]byte) (wasRejected bool) {
	wasRejected = b.forgetLocalEntries(table, addresses)
	for _, address := range addresses {
		b.Forget(table, address)
	}
	return wasRejected
}

func (b *Buffer) forgetLocalEntries(table string, addresses [][]byte) (wasRejected bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range b.findLocalEntriesLocked(table, addresses) {
		wasRejected = wasRejected || e.verification.isRejection()
		b.removeLocked(e)
	}
	return wasRejected
}

// Rejections returns the rejections that ForgetAddresses would remove, as values by key.
func (b *Buffer) Rejections(table string, addresses [][]byte) map[string]string {
	b.mu.Lock()
	defer b.mu.Unlock()
	rejections := map[string]string{}
	for _, e := range b.findLocalEntriesLocked(table, addresses) {
		if e.verification.isRejection() {
			rejections[e.id.key] = e.value.text
		}
	}
	return rejections
}

// findLocalEntriesLocked returns the entries for all spellings of some addresses that still apply, and are never sent.
func (b *Buffer) findLocalEntriesLocked(table string, addresses [][]byte) []*entry {
	isWanted := map[string]bool{}
	for _, address := range addresses {
		isWanted[string(dict.Fold(address))] = true
	}

	var found []*entry
	var folded []byte
	for id, e := range b.entries {
		if id.table != table || !e.verification.isLocal() {
			continue
		}
		folded = dict.AppendFold(folded[:0], []byte(id.key))
		if !isWanted[string(folded)] {
			continue
		}
		if applying, _ := b.findLocked(id); applying != nil {
			found = append(found, e)
		}
	}
	// A probe may have expired during a later call of findLocked.
	return slices.DeleteFunc(found, func(e *entry) bool { return b.entries[e.id] != e })
}

// Counts returns the current counts.
func (b *Buffer) Counts() proxystats.CacheCounts {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.expireProbesLocked()
	return proxystats.CacheCounts{
		Buffered: b.buffered,
		Dropped:  b.dropped,
		Waiting:  b.updates.Len() + b.deletions.Len(),
		Bytes:    b.bytes,
	}
}

package cachebuffer

// This file stores the entries of a Buffer. An entry is a daemon's last write of one key, and hides the value in the raft table.
//
// Nobody tells the buffer when a raft table changes. Instead, an entry remembers the value that it hides, and is compared with the table
// whenever it is read or sent. Suppose that an entry hides "a", and the table now has "b". Then another relay or an operator has written
// the key, probably later, and the entry is removed. The exception is a "b" that this relay has just sent itself.

import (
	"container/list"
	"time"
)

// entryOverhead estimates the memory of an entry without its texts, in bytes. It includes the map and the queue.
const entryOverhead = 300

type entryID struct {
	table string
	key   string
}

// An optional is the value of a key. The zero value means that the key does not exist.
type optional struct {
	text   string
	exists bool
}

// A replicated is what the raft table has for a key.
type replicated struct {
	value      optional
	generation uint64 // changes when an operator replaces the whole table
}

type entry struct {
	id        entryID
	value     optional // zero for a deletion
	hides     replicated
	writtenAt time.Time

	queue   *list.List // Buffer.updates, Buffer.deletions or Buffer.probes
	element *list.Element
}

func (e *entry) size() int {
	return entryOverhead + len(e.id.table) + len(e.id.key) + len(e.value.text) + len(e.hides.value.text)
}

func (b *Buffer) readReplicated(id entryID) replicated {
	value, found, generation := b.tables.Get(id.table, id.key)
	return replicated{value: optional{text: string(value), exists: found}, generation: generation}
}

// readLocked returns the value that a daemon sees for a key.
func (b *Buffer) readLocked(id entryID) optional {
	b.expireProbesLocked()
	current := b.readReplicated(id)
	e := b.entries[id]
	if e == nil {
		return current.value
	}
	if b.isSupersededLocked(e, current) {
		b.removeLocked(e)
		return current.value
	}
	return e.value
}

// isSupersededLocked reports whether another writer has changed the raft table underneath an entry.
func (b *Buffer) isSupersededLocked(e *entry, current replicated) bool {
	if current.generation != e.hides.generation {
		return true
	}
	sent := b.inFlight[e.id]
	isOwnWrite := sent != nil && current.value == sent.value
	return current.value != e.hides.value && !isOwnWrite
}

// writeLocked stores a write in place of any earlier one of its key.
func (b *Buffer) writeLocked(id entryID, value optional) {
	if earlier := b.entries[id]; earlier != nil {
		b.removeLocked(earlier)
	}
	e := &entry{
		id:        id,
		value:     value,
		hides:     b.readReplicated(id),
		writtenAt: time.Now(),
		queue:     b.queueFor(value),
	}
	e.element = e.queue.PushBack(e)
	b.entries[id] = e
	b.bytes += e.size()
	b.makeRoomLocked()
}

func (b *Buffer) queueFor(value optional) *list.List {
	switch {
	case !value.exists:
		return &b.deletions
	case isProbeState(value.text):
		return &b.probes
	default:
		return &b.updates
	}
}

func (b *Buffer) removeLocked(e *entry) {
	e.queue.Remove(e.element)
	delete(b.entries, e.id)
	b.bytes -= e.size()
}

// makeRoomLocked drops the oldest entries until the buffer is within its limit.
func (b *Buffer) makeRoomLocked() {
	b.expireProbesLocked()
	for b.bytes > b.maxBytes {
		b.removeLocked(oldestOf(&b.updates, &b.deletions, &b.probes))
		b.dropped++
	}
}

func (b *Buffer) expireProbesLocked() {
	for b.probes.Len() > 0 {
		oldest := oldestOf(&b.probes)
		if time.Since(oldest.writtenAt) < probeLifetime {
			return
		}
		b.removeLocked(oldest)
	}
}

// oldestOf returns the oldest entry in some queues, or nil if all are empty.
func oldestOf(queues ...*list.List) *entry {
	var oldest *entry
	for _, queue := range queues {
		if queue.Len() == 0 {
			continue
		}
		first := queue.Front().Value.(*entry)
		if oldest == nil || first.writtenAt.Before(oldest.writtenAt) {
			oldest = first
		}
	}
	return oldest
}

package cachebuffer

// This file stores the entries of a Buffer. An entry is a daemon's last write of one key, and hides the value in the raft table.
//
// Nobody tells the buffer when a raft table changes. Instead, an entry remembers the value that it hides, and is compared with the table
// whenever it is read or sent. Suppose that an entry hides "a", and the table now has "b". Then another relay or an operator has written
// the key, probably later, and the entry is removed. The exceptions are a "b" that this relay has just sent itself, and a rejection that is
// stored in the raft table.

import (
	"container/list"
	"time"
)

// entryOverhead estimates the memory of an entry without its texts, in bytes. It includes the map and the queue.
const entryOverhead = 300

// rejectionShare is the fraction of a full buffer above which rejections are evicted first. A flood of unknown recipients therefore
// cannot displace the writes that wait for the leader.
const rejectionShare = 4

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

// isIgnored reports whether the value would make verify(8) refuse mail. A stored table or a backup may have such values.
func (r replicated) isIgnored() bool {
	return parseVerification(r.value.text).refusesMail()
}

type entry struct {
	id        entryID
	value     optional // zero for a deletion
	hides     replicated
	writtenAt time.Time

	verification verification // the parsed value
	freshness    freshness    // see outdated.go
	firstProbe   freshness    // at the start of the first probe since the previous result

	queue   *list.List // one of the queues of the Buffer
	element *list.Element
}

func (e *entry) size() int {
	return entryOverhead + len(e.id.table) + len(e.id.key) + len(e.value.text) + len(e.hides.value.text)
}

func (b *Buffer) readReplicated(id entryID) replicated {
	value, found, generation := b.tables.Get(id.table, id.key)
	return replicated{value: optional{text: string(value), exists: found}, generation: generation}
}

// findLocked returns the entry of a key, or nil if there is none that still applies. It also returns what the raft table has.
func (b *Buffer) findLocked(id entryID) (*entry, replicated) {
	b.expireProbesLocked()
	current := b.readReplicated(id)
	e := b.entries[id]
	if e == nil {
		return nil, current
	}
	if b.isSupersededLocked(e, current) {
		b.removeLocked(e)
		return nil, current
	}
	if e.isOutdated(b.currentFreshness()) {
		return nil, current // The entry stays in the buffer for setFreshness.
	}
	return e, current
}

// isSupersededLocked reports whether another writer has changed the raft table underneath an entry.
func (b *Buffer) isSupersededLocked(e *entry, current replicated) bool {
	if current.generation != e.hides.generation {
		return true
	}
	if e.value.exists && current.isIgnored() {
		return false
	}
	sent := b.inFlight[e.id]
	isOwnWrite := sent != nil && current.value == sent.value
	return current.value != e.hides.value && !isOwnWrite
}

// writeLocked stores a write in place of any earlier one of its key.
func (b *Buffer) writeLocked(id entryID, value optional) {
	earlier := b.entries[id]
	if earlier != nil {
		b.removeLocked(earlier)
	}
	e := &entry{
		id:           id,
		value:        value,
		hides:        b.readReplicated(id),
		writtenAt:    time.Now(),
		verification: parseVerification(value.text),
	}
	e.setFreshness(earlier, b.currentFreshness())
	e.queue = b.queueFor(e)
	e.element = e.queue.PushBack(e)
	b.entries[id] = e
	b.addBytesLocked(e, e.size())
	b.makeRoomLocked()
}

func (b *Buffer) queueFor(e *entry) *list.List {
	switch {
	case !e.value.exists:
		return &b.deletions
	case e.verification.isRejection():
		return &b.rejections
	case e.verification.isLocal():
		return &b.probes
	default:
		return &b.updates
	}
}

func (b *Buffer) removeLocked(e *entry) {
	e.queue.Remove(e.element)
	delete(b.entries, e.id)
	b.addBytesLocked(e, -e.size())
}

// addBytesLocked accounts for memory that an entry has taken or, if bytes is negative, released.
func (b *Buffer) addBytesLocked(e *entry, bytes int) {
	b.bytes += bytes
	if e.verification.isRejection() {
		b.rejectionBytes += bytes
	}
}

// makeRoomLocked evicts entries until the buffer is within its limit. That is the normal end of a rejection, so it is not counted.
func (b *Buffer) makeRoomLocked() {
	b.expireProbesLocked()
	for b.bytes > b.maxBytes {
		evicted := b.nextToEvictLocked()
		b.removeLocked(evicted)
		if !evicted.verification.isRejection() {
			b.dropped++
		}
	}
}

func (b *Buffer) nextToEvictLocked() *entry {
	if b.rejectionBytes > b.maxBytes/rejectionShare {
		return oldestOf(&b.rejections)
	}
	return oldestOf(&b.updates, &b.deletions, &b.probes, &b.rejections)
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

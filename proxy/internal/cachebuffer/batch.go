package cachebuffer

// This file hands the buffered writes to the one goroutine that sends them to the leader. For each batch, that goroutine:
//
//  1. calls BeginUpdates or BeginDeletions, and sends the writes;
//  2. waits until this relay's raft table has the batch, or until it is certain that the batch cannot arrive any more;
//  3. calls Acknowledge in the first case, and Retry in the second.
//
// The writes stay in the buffer until step 3, so a daemon can read them at any time.

import (
	"container/list"
	"maps"
	"slices"

	"postraft/dict/base/wait"
)

// maxBatchBytes limits a batch to about a thousand typical entries. All other writes of the cluster wait while a batch is applied.
const maxBatchBytes = 384 << 10

// A Write is an update or a deletion in a batch.
type Write struct {
	Table string
	Key   string
	Value string // the new value of an update, or the value that a deletion expects
}

// Changed returns a channel that receives a value when there may be new writes or needed tables.
func (b *Buffer) Changed() <-chan struct{} {
	return b.changedCh
}

// Need records that a daemon uses a table, which must therefore be created if it is missing. Update does so too.
func (b *Buffer) Need(table string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.needed[table] = true
	wait.Wake(b.changedCh)
}

// TakeNeeded returns the tables that daemons have needed since its last call.
func (b *Buffer) TakeNeeded() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	tables := slices.Sorted(maps.Keys(b.needed))
	clear(b.needed)
	return tables
}

// BeginUpdates begins a batch with the oldest updates. The previous batch must have ended.
func (b *Buffer) BeginUpdates() []Write {
	return b.begin(&b.updates)
}

// BeginDeletions begins a batch with the oldest deletions. The previous batch must have ended.
func (b *Buffer) BeginDeletions() []Write {
	return b.begin(&b.deletions)
}

// begin returns the oldest writes of a queue, and records them as in flight. It removes those that no longer need to be sent.
func (b *Buffer) begin(queue *list.List) []Write {
	b.mu.Lock()
	defer b.mu.Unlock()
	var batch []Write
	now := b.currentFreshness()
	examinedBytes := 0
	next := queue.Front()
	for next != nil && examinedBytes < maxBatchBytes {
		e := next.Value.(*entry)
		next = next.Next()
		examinedBytes += e.size()

		current := b.readReplicated(e.id)
		deletesNothing := !e.value.exists && !current.value.exists
		if deletesNothing || b.isSupersededLocked(e, current) || e.isOutdated(now) {
			b.removeLocked(e)
			continue
		}
		b.inFlight[e.id] = e
		write := Write{Table: e.id.table, Key: e.id.key, Value: e.value.text}
		if !e.value.exists {
			write.Value = e.hides.value.text
		}
		batch = append(batch, write)
	}
	return batch
}

// Acknowledge ends a batch that this relay has applied. Its writes leave the buffer, but newer writes of the same keys stay.
func (b *Buffer) Acknowledge() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for id, sent := range b.inFlight {
		if b.entries[id] == sent {
			b.removeLocked(sent)
		}
	}
	b.endBatchLocked()
}

// Retry ends a batch that has failed, or whose outcome is unknown. The writes that the raft table lacks will be in a later batch.
func (b *Buffer) Retry() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.endBatchLocked()
}

// endBatchLocked accounts for the writes of the batch that have reached the raft table.
func (b *Buffer) endBatchLocked() {
	for id, sent := range b.inFlight {
		e := b.entries[id]
		if e == nil || b.readReplicated(id).value != sent.value {
			continue
		}
		if e == sent {
			b.removeLocked(e)
			continue
		}
		// The daemon has written the key again. That entry must not take its predecessor for the change of another writer.
		b.addBytesLocked(e, -e.size())
		e.hides.value = sent.value
		b.addBytesLocked(e, e.size())
	}
	clear(b.inFlight)
	b.makeRoomLocked()
}

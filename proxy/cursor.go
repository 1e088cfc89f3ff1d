package proxy

import (
	"bytes"
	"sync"

	"github.com/hashicorp/golang-lru/v2/simplelru"
)

// maxCursors limits the number of cursors. Beyond it the least recently used one is removed. Its client starts again at
// the beginning of the table, which does no harm to a cache cleaner.
const maxCursors = 1024

// maxSeenValue is the maximum length of a value that a cursor stores. The values in caches of Postfix are shorter.
const maxSeenValue = 4 << 10

// cursors stores the position of each client in each table that it scans: the key of the last entry that the client
// got.
//
// A cursor belongs to a process and a table, not to a connection, because the cache cleaner of Postfix closes idle
// connections during a scan. The position is a key, so a scan returns each entry that exists all the time exactly once,
// whatever is deleted and inserted meanwhile.
type cursors struct {
	mu    sync.Mutex
	byKey *simplelru.LRU[cursorKey, *cursor]
}

func newCursors() *cursors {
	byKey, _ := simplelru.NewLRU[cursorKey, *cursor](maxCursors, nil) // It fails only for a size below 1.
	return &cursors{byKey: byKey}
}

type cursorKey struct {
	service string
	pid     int
	table   string
}

type cursor struct {
	last  []byte // key of the last entry; nil at the beginning of the table
	atEnd bool   // the client was told that there are no more entries

	// recent has the last entries that the client got, the latest first. If the client deletes one of them, it decided so by
	// the value that it saw; a newer value from another host must stay. Postfix's cache cleaner deletes an entry after it got
	// the next one. If the next one is the cleaner's own time stamp, it deletes the entry after it got one more.
	recent [3]entry
}

type entry struct {
	key, value []byte
	valid      bool
}

// get returns the position of a cursor. last is nil if there is no cursor.
func (c *cursors) get(k cursorKey) (last []byte, atEnd bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	cur, ok := c.byKey.Get(k)
	if !ok {
		return nil, false
	}
	return cur.last, cur.atEnd
}

// lastSeen returns the value of key that the client saw in its last three steps. ok is false if there is none, if the
// client has written the key since, or if the value was too long to store.
func (c *cursors) lastSeen(k cursorKey, key []byte) (value []byte, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if cur, ok := c.byKey.Peek(k); ok {
		for _, r := range cur.recent {
			if r.valid && bytes.Equal(r.key, key) {
				return r.value, true
			}
		}
	}
	return nil, false
}

// forget removes the value that lastSeen returns for key. It is called when the client writes the key.
func (c *cursors) forget(k cursorKey, key []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if cur, ok := c.byKey.Peek(k); ok {
		for i, r := range cur.recent {
			if r.valid && bytes.Equal(r.key, key) {
				cur.recent[i] = entry{}
			}
		}
	}
}

// set moves the cursor to the entry with the key last, or to the end of the table. It copies last and value.
func (c *cursors) set(k cursorKey, last, value []byte, atEnd bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	next := &cursor{last: bytes.Clone(last), atEnd: atEnd}
	if previous, ok := c.byKey.Peek(k); ok {
		copy(next.recent[1:], previous.recent[:])
	}
	if !atEnd && len(value) <= maxSeenValue {
		next.recent[0] = entry{key: next.last, value: bytes.Clone(value), valid: true}
	}
	c.byKey.Add(k, next)
}

package proxy

// This file serves the daemons that keep a cache in a raft table, such as verify(8) with address_verify_map = proxy:raft:verify_cache.
//
// Such a daemon has one thread, and waits for each reply. So its writes go into a local buffer, which answers at once and is sent to the
// leader later. Every other client of the same table, such as postmap(1), sees only the raft table, and gets OK only after the commit.

import (
	"bytes"
	"context"
	"time"

	"postraft/dict"
	"postraft/proxy/internal/cachebuffer"
	"postraft/proxy/internal/nonblock"
	"postraft/proxy/internal/wire"
)

// DefaultCacheBufferBytes is enough for about 40,000 writes.
const DefaultCacheBufferBytes = 16 << 20

type (
	// A CacheBuffer holds the writes of verify(8) and postscreen(8) until its owner has sent them to the leader.
	CacheBuffer = cachebuffer.Buffer

	// CacheTables are the raft tables behind a CacheBuffer.
	CacheTables = cachebuffer.Tables

	// A CacheWrite is an update or a deletion that a CacheBuffer hands to its owner.
	CacheWrite = cachebuffer.Write
)

// CachePeers are the other relays, each of which has its own CacheBuffer.
type CachePeers interface {
	// ForgetElsewhere is called after a client such as postmap(1) has tried to delete a key from a raft table. If the table is a cache, it
	// makes the other relays forget the key, and reports whether one of them had rejected that address. It returns when ctx ends.
	ForgetElsewhere(ctx context.Context, table string, key []byte) (wasRejected bool)
}

// NewCacheBuffer returns a buffer for Config.Caches that takes at most maxBytes of memory. If tables is nil, the buffer is the whole cache.
func NewCacheBuffer(tables CacheTables, maxBytes int) *CacheBuffer {
	return cachebuffer.New(tables, maxBytes)
}

// openLock is DICT_FLAG_OPEN_LOCK. Only verify(8), postscreen(8) and tlsmgr(8) set it, to claim their cache for as long as they run.
const openLock dict.Flags = 1 << 16

// usesCache reports whether the buffer answers a request. Each request is tested, because a client that reconnects does not open its table
// again. Postfix 3.11 sends openLock among the instance flags, and earlier versions among the flags of the request.
func (r *request) usesCache() bool {
	isFromDaemon := (r.Flags|r.InstanceFlags)&openLock != 0
	return isFromDaemon && r.table.cache != nil && r.table.local.handle.Kind() == dict.Fixed
}

// A cacheTable is the backend for such requests. It checks and answers them as a raftTable does, but its handle is the buffer.
type cacheTable struct {
	*raftTable
	buffered bufferedTable
}

// newCacheTable puts a buffer in front of a raft table.
func newCacheTable(committed *raftTable, buffer *CacheBuffer, raftName string) *cacheTable {
	buffered := bufferedTable{buffer: buffer, name: raftName, committed: committed.handle}
	return &cacheTable{
		raftTable: &raftTable{session: committed.session, name: committed.name, raftName: raftName, handle: buffered, writes: allWritesAllowed{}},
		buffered:  buffered,
	}
}

// open also has a missing table created, in the background.
func (t *cacheTable) open(r *request) (wire.Reply, error) {
	t.create()
	return t.raftTable.open(r)
}

// tryUpdate is update for the event loop, which must not log. It leaves an update that fails to the connection's goroutine.
func (t *cacheTable) tryUpdate(r *request) (wire.Reply, error) {
	if !r.IsValidText(r.Key) || !r.IsValidText(r.Value) {
		return wire.Reply{}, nonblock.ErrWouldBlock
	}
	key := t.Key(&r.Request)
	t.session.server.cursors.forget(t.cursorKey(), key)
	if err := t.buffered.Update(context.Background(), key, r.Value); err != nil {
		return wire.Reply{}, nonblock.ErrWouldBlock
	}
	return wire.Reply{Status: wire.OK}, nil
}

// deleteEverywhere answers the deletion of a client that is no daemon, such as "postmap -d". It deletes the key from the raft table, and
// from the buffers of all relays, where the daemons would otherwise still find it. A rejection of verify(8) counts as found.
func (t *cacheTable) deleteEverywhere(r *request) (wire.Reply, error) {
	began := time.Now()
	ctx, cancel := r.table.local.writeContext()
	defer cancel()
	key := bytes.Clone(t.Key(&r.Request))

	// This relay comes first, so that it cannot send a buffered write of the key after the commit.
	wasRejected := t.buffered.buffer.ForgetAddresses(t.buffered.name, [][]byte{key})
	reply, err := r.table.backend.delete(r)
	if err != nil {
		return wire.Reply{}, err
	}
	if reply.Status == wire.NoKey && !wasRejected {
		// The answer now depends on the other relays. The write deadline of a cache is too short for a commit and a further round trip.
		ctx, cancel = context.WithDeadline(context.Background(), began.Add(t.session.server.cfg.WriteTimeout))
		defer cancel()
	}
	peers := t.session.server.cfg.CachePeers
	if peers != nil && peers.ForgetElsewhere(ctx, t.buffered.name, key) {
		wasRejected = true
	}
	if reply.Status == wire.NoKey && wasRejected {
		return wire.Reply{Status: wire.OK}, nil
	}
	return reply, nil
}

// A bufferedTable implements Table for one table of a CacheBuffer. None of its methods waits, so they ignore their contexts.
type bufferedTable struct {
	buffer    *CacheBuffer
	name      string // of the raft table, such as verify_cache
	committed Table
}

var (
	_ dict.Folder      = bufferedTable{}
	_ dict.QuickReader = bufferedTable{}
)

func (t bufferedTable) Lookup(key []byte) (value []byte, found bool, err error) {
	return t.buffer.Lookup(t.name, key)
}

func (t bufferedTable) LookupQuickly(key []byte, _ dict.Flags) (value []byte, found bool, err error) {
	return t.Lookup(key)
}

func (t bufferedTable) Next(after []byte) (key, value []byte, found bool, err error) {
	return t.buffer.Next(t.name, after)
}

func (t bufferedTable) Update(_ context.Context, key, value []byte) error {
	return t.buffer.Update(t.name, key, value)
}

func (t bufferedTable) Delete(_ context.Context, key []byte) (found bool, err error) {
	return t.buffer.Delete(t.name, key)
}

func (t bufferedTable) DeleteIf(_ context.Context, key, seen []byte) (found bool, err error) {
	return t.buffer.DeleteIf(t.name, key, seen)
}

func (t bufferedTable) Create(context.Context) error {
	t.buffer.Need(t.name)
	return nil
}

func (t bufferedTable) AppendFold(dst, key []byte) []byte {
	return appendFolded(dst, key, t.committed)
}

func (t bufferedTable) Kind() dict.Flags {
	return dict.Fixed
}

func (t bufferedTable) WriteWithin() time.Duration {
	return 0
}

package cachebuffer_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"postraft/dict"
	"postraft/proxy/internal/cachebuffer"
)

const (
	table   = "cache"
	missing = "(not found)"
)

// A relay is a buffer in front of one raft table, which the test changes as the cluster would. It implements cachebuffer.Tables.
type relay struct {
	t          *testing.T
	buffer     *cachebuffer.Buffer
	committed  map[string]string
	generation uint64
	refusal    error // for all reads and writes

	catchUps      uint64
	isStale       bool
	tablesVersion uint64
}

func newRelay(t *testing.T) *relay {
	r := &relay{t: t, committed: map[string]string{}}
	r.buffer = cachebuffer.New(r, 1<<20)
	return r
}

func (r *relay) Get(_, key string) ([]byte, bool, uint64) {
	value, found := r.committed[key]
	return []byte(value), found, r.generation
}

func (r *relay) Next(string, []byte) ([]byte, []byte, bool) { return nil, nil, false }
func (r *relay) CheckRead(string) error                     { return r.refusal }
func (r *relay) CheckWrite(string) error                    { return r.refusal }

func (r *relay) Freshness() (uint64, bool, uint64) {
	return r.catchUps, r.isStale, r.tablesVersion
}

func (r *relay) update(key, value string) {
	r.t.Helper()
	if err := r.buffer.Update(table, []byte(key), []byte(value)); err != nil {
		r.t.Fatal(err)
	}
}

func (r *relay) wantLookup(key, want string) {
	r.t.Helper()
	value, found, err := r.buffer.Lookup(table, []byte(key))
	if !found {
		value = []byte(missing)
	}
	if err != nil || string(value) != want {
		r.t.Fatalf("lookup of %s: got %q, %v; want %q", key, value, err, want)
	}
}

// wantBatch compares a batch with a list of KEY=VALUE.
func (r *relay) wantBatch(batch []cachebuffer.Write, want ...string) {
	r.t.Helper()
	var got []string
	for _, write := range batch {
		got = append(got, write.Key+"="+write.Value)
	}
	if !slices.Equal(got, want) {
		r.t.Fatalf("got the batch %q, want %q", got, want)
	}
}

func (r *relay) wantEmptyBuffer() {
	r.t.Helper()
	if counts := r.buffer.Counts(); counts.Waiting != 0 || counts.Bytes != 0 {
		r.t.Fatalf("the buffer is not empty: %+v", counts)
	}
}

// TestBuffer_Commit ensures that only the last write of a key is sent, and that it can be read at each step.
func TestBuffer_Commit(t *testing.T) {
	r := newRelay(t)
	r.update("a", "1")
	r.update("b", "")
	r.update("a", "2")
	r.wantBatch(r.buffer.BeginUpdates(), "b=", "a=2")
	r.wantLookup("a", "2")
	r.wantLookup("b", "")

	r.committed["a"] = "2" // The table has evicted b at once.
	r.buffer.Acknowledge()
	r.wantLookup("a", "2")
	r.wantEmptyBuffer()
}

// TestBuffer_Retry ensures that a failed batch is sent again, except for the writes that have arrived.
func TestBuffer_Retry(t *testing.T) {
	r := newRelay(t)
	r.update("arrived", "1")
	r.update("lost", "1")
	r.buffer.BeginUpdates()
	r.committed["arrived"] = "1"
	r.buffer.Retry()
	r.wantBatch(r.buffer.BeginUpdates(), "lost=1")
}

// TestBuffer_OwnBatch ensures that the arrival of a write does not remove the next write of its key, whatever the sender has learned.
func TestBuffer_OwnBatch(t *testing.T) {
	for _, endBatch := range []func(*cachebuffer.Buffer){(*cachebuffer.Buffer).Acknowledge, (*cachebuffer.Buffer).Retry} {
		r := newRelay(t)
		r.update("a", "first")
		r.buffer.BeginUpdates()
		r.update("a", "second")
		r.committed["a"] = "first"
		r.wantLookup("a", "second")

		endBatch(r.buffer)
		r.wantLookup("a", "second")
		r.wantBatch(r.buffer.BeginUpdates(), "a=second")
		r.buffer.Acknowledge()
		r.wantEmptyBuffer()
	}
}

// TestBuffer_OtherWriter ensures that a write is neither read nor sent after somebody else has changed its key or replaced its table.
func TestBuffer_OtherWriter(t *testing.T) {
	for want, change := range map[string]func(r *relay, key string){
		"theirs": func(r *relay, key string) { r.committed[key] = "theirs" },
		missing:  func(r *relay, key string) { delete(r.committed, key) },
		"old":    func(r *relay, _ string) { r.generation++ },
	} {
		r := newRelay(t)
		for _, key := range []string{"read", "sent"} {
			r.committed[key] = "old"
			r.update(key, "ours")
			change(r, key)
		}
		r.wantLookup("read", want)
		r.wantBatch(r.buffer.BeginUpdates())
		r.wantEmptyBuffer()
	}
}

// TestBuffer_Deletions ensures that a deletion hides the key at once, spares a changed value, and is sent only if the raft table needs it.
func TestBuffer_Deletions(t *testing.T) {
	r := newRelay(t)
	r.committed["expired"] = "old"
	r.committed["renewed"] = "old"
	r.update("renewed", "new")
	r.update("unsent", "old")
	for _, key := range []string{"expired", "renewed", "unsent"} {
		if found, err := r.buffer.DeleteIf(table, []byte(key), []byte("old")); !found || err != nil {
			t.Fatalf("deletion of %s: %v, %v", key, found, err)
		}
	}
	if found, err := r.buffer.Delete(table, []byte("expired")); found || err != nil {
		t.Fatalf("second deletion: %v, %v", found, err)
	}
	r.wantLookup("expired", missing)
	r.wantLookup("renewed", "new")
	r.wantBatch(r.buffer.BeginDeletions(), "expired=old")
}

// TestBuffer_Forget ensures that an operator's deletion wins, even over a write that is already on its way.
func TestBuffer_Forget(t *testing.T) {
	r := newRelay(t)
	r.update("sent", "1")
	r.buffer.BeginUpdates()
	r.update("waiting", "1")
	r.buffer.Forget(table, []byte("sent"))
	r.buffer.Forget(table, []byte("waiting"))
	r.committed["sent"] = "1"
	r.buffer.Acknowledge()

	r.wantLookup("sent", missing)
	r.wantLookup("waiting", missing)
	r.wantBatch(r.buffer.BeginDeletions(), "sent=1")
}

// TestBuffer_Probes ensures that the states of verify(8)'s probes stay local for 1000 s, and its rejections for longer. All
// other values are sent.
func TestBuffer_Probes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRelay(t)
		local := []string{"3:17:0:in progress", "1:0:17:connect to mx: refused", "0:18:17:250 ok"}
		for _, value := range local {
			r.update(value, value)
		}
		r.update("valid", "0:0:17:250 ok")
		r.update("invalid", "2:0:17:550 no")
		r.update("refreshed", "2:18:17:550 no")
		r.update("client", "17;1;1;1;1")
		r.update("other", "1:x:17:text")

		time.Sleep(999 * time.Second)
		for _, value := range local {
			r.wantLookup(value, value)
		}
		time.Sleep(time.Second)
		for _, value := range local {
			r.wantLookup(value, missing)
		}
		r.wantLookup("invalid", "2:0:17:550 no")
		r.wantLookup("refreshed", "2:18:17:550 no")
		r.wantBatch(r.buffer.BeginUpdates(), "valid=0:0:17:250 ok", "client=17;1;1;1;1", "other=1:x:17:text")
	})
}

// TestBuffer_Flood ensures that a full buffer drops and counts its oldest entries of any kind, and hands the rest out in several batches.
func TestBuffer_Flood(t *testing.T) {
	const clients = 10_000
	r := newRelay(t)
	r.update("address", "3:17:0:in progress")
	for i := range clients {
		r.update(fmt.Sprint(i), "passed")
	}
	counts := r.buffer.Counts()
	if counts.Bytes > 1<<20 || counts.Buffered != clients+1 || counts.Dropped+uint64(counts.Waiting) != counts.Buffered {
		t.Errorf("got %+v", counts)
	}
	r.wantLookup("address", missing)
	r.wantLookup("0", missing)
	r.wantLookup(fmt.Sprint(clients-1), "passed")
	if size := len(r.buffer.BeginUpdates()); size == 0 || size >= counts.Waiting {
		t.Errorf("the first batch has %d of %d writes", size, counts.Waiting)
	}
}

// TestBuffer_Refusals ensures that the buffer accepts nothing that the raft table would refuse.
func TestBuffer_Refusals(t *testing.T) {
	r := newRelay(t)
	longKey := strings.Repeat("k", dict.MaxKeyLen+1)
	if err := r.buffer.Update(table, []byte(longKey), nil); !errors.Is(err, dict.ErrBadSource) {
		t.Errorf("update of a long key: %v", err)
	}

	r.refusal = errors.New("refused")
	if err := r.buffer.Update(table, []byte("a"), nil); !errors.Is(err, r.refusal) {
		t.Errorf("update: %v", err)
	}
	if _, _, err := r.buffer.Lookup(table, []byte("a")); !errors.Is(err, r.refusal) {
		t.Errorf("lookup: %v", err)
	}
	r.wantEmptyBuffer()
}

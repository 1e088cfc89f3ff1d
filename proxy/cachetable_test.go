package proxy_test

// In these tests, a bar stands for the NUL that ends each name and value of the protocol. The statuses are 0 for OK, 1 for NOKEY and 2 for
// RETRY. postscreen(8) sends the flags 65920, which include DICT_FLAG_OPEN_LOCK.

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/stale"
	"postraft/proxy"
)

// deferAllMisses is the proxy.MissChecker of a relay that trusts no "not found".
type deferAllMisses struct{}

func (deferAllMisses) CheckMiss(string, stale.Miss) error {
	return dict.ErrRetry
}

// serveCache starts a write service with a buffer, in front of a table "c" that fails all requests.
func serveCache(t *testing.T, edit func(*proxy.Service)) (*client, *proxy.CacheBuffer) {
	buffer := proxy.NewCacheBuffer(nil, proxy.DefaultCacheBufferBytes)
	h := serve(t, proxy.Config{Caches: buffer, Misses: deferAllMisses{}}, edit)
	h.tables.set("c", table{kind: dict.Fixed, entries: map[string]string{}})
	h.tables.fail("c", dict.ErrRetry)
	return h.dial(), buffer
}

// TestCache_OnlyForDaemons ensures that the flags of each request decide whether the buffer answers, even without an open.
func TestCache_OnlyForDaemons(t *testing.T) {
	c, _ := serveCache(t, nil)
	c.send("request|lookup|table|raft:c|flags|65920|key|k||")
	c.want("status|1|value|||")
	c.send("request|update|table|raft:c|flags|65920|key|k|value|v||")
	c.want("status|0||")
	c.send("request|lookup|table|raft:c|flags|65920|key|k||")
	c.want("status|0|value|v||")

	c.send("request|lookup|table|raft:c|flags|0|key|k||")
	c.want("status|2|value|||")
	c.send("request|update|table|raft:c|flags|0|key|k|value|v||")
	c.want("status|2||")
}

// TestCache_Postfix311 ensures that a daemon is also recognized by its instance flags.
func TestCache_Postfix311(t *testing.T) {
	c, _ := serveCache(t, nil)
	c.send("request|update|table|raft:c|instance_flags|65920|flags|400|key|k|value|v||")
	c.want("status|0|flags|400||")
}

// TestCache_InvalidEntry ensures that an entry which no raft table can hold gets the status CONFIG, also in a table that is already open.
func TestCache_InvalidEntry(t *testing.T) {
	c, _ := serveCache(t, nil)
	for range 2 {
		c.send("request|update|table|raft:c|flags|65920|key|" + strings.Repeat("k", dict.MaxKeyLen+1) + "|value|v||")
		c.want("status|5||")
	}
}

// TestCache_ReadService ensures that the flags change nothing at the read-only service.
func TestCache_ReadService(t *testing.T) {
	c, _ := serveCache(t, func(service *proxy.Service) { service.Write = false })
	c.send("request|lookup|table|raft:c|flags|65920|key|k||")
	c.want("status|2|value|||")
}

// TestCache_Open ensures that a missing table is left to the buffer's owner to create, so that the daemon does not wait for that.
func TestCache_Open(t *testing.T) {
	c, buffer := serveCache(t, nil)
	c.send("request|open|table|raft:new|flags|65536||")
	c.want("status|0|flags|65552||")
	c.send("request|sequence|table|raft:new|flags|0|function|0||")
	c.want("status|2|key||value|||")
	if got := buffer.TakeNeeded(); !slices.Equal(got, []string{"new"}) {
		t.Errorf("the needed tables are %q", got)
	}
}

// TestCache_DeletionByOtherClient ensures that "postmap -d" also removes a key from the buffer.
func TestCache_DeletionByOtherClient(t *testing.T) {
	c, _ := serveCache(t, nil)
	c.send("request|update|table|raft:c|flags|65920|key|k|value|v||")
	c.want("status|0||")
	c.send("request|delete|table|raft:c|flags|0|key|k||")
	c.want("status|2||")
	c.send("request|lookup|table|raft:c|flags|65920|key|k||")
	c.want("status|1|value|||")
}

// TestCache_DeletionOfWaitingWrite ensures that "postmap -d" withdraws a buffered write of its key before it deletes the key from the raft
// table. A write that was sent during that deletion could be committed after it, and would bring the key back.
func TestCache_DeletionOfWaitingWrite(t *testing.T) {
	buffer := proxy.NewCacheBuffer(nil, proxy.DefaultCacheBufferBytes)
	h := serve(t, proxy.Config{Caches: buffer}, nil)
	sentCh := make(chan []proxy.CacheWrite, 1)
	h.tables.set("c", table{
		kind:     dict.Fixed,
		entries:  map[string]string{"k": "old"},
		onDelete: func() { sentCh <- buffer.BeginUpdates() },
	})
	c := h.dial()
	for _, key := range []string{"k", "other"} {
		c.send("request|update|table|raft:c|flags|65920|key|" + key + "|value|new||")
		c.want("status|0||")
	}

	c.send("request|delete|table|raft:c|flags|0|key|k||")
	c.want("status|0||")
	want := []proxy.CacheWrite{{Table: "c", Key: "other", Value: "new"}}
	if sent := <-sentCh; !slices.Equal(sent, want) {
		t.Errorf("during the deletion, the buffer sends %v, want %v", sent, want)
	}
}

// A peersFunc implements proxy.CachePeers.
type peersFunc func(ctx context.Context, table string, key []byte) bool

func (f peersFunc) ForgetElsewhere(ctx context.Context, table string, key []byte) bool {
	return f(ctx, table, key)
}

// TestCache_DeletionOfRejection ensures that "postmap -d" finds an address that this relay or another one has rejected.
func TestCache_DeletionOfRejection(t *testing.T) {
	h := serve(t, proxy.Config{
		Caches: proxy.NewCacheBuffer(nil, proxy.DefaultCacheBufferBytes),
		CachePeers: peersFunc(func(_ context.Context, table string, key []byte) bool {
			return table == "c" && string(key) == "elsewhere"
		}),
	}, nil)
	h.tables.set("c", table{kind: dict.Fixed, entries: map[string]string{}})
	c := h.dial()
	c.send("request|update|table|raft:c|flags|65920|key|Here|value|2:0:17:550 no||")
	c.want("status|0||")

	c.send("request|delete|table|raft:c|flags|0|key|here||")
	c.want("status|0||")
	c.send("request|delete|table|raft:c|flags|0|key|here||")
	c.want("status|1||")
	c.send("request|delete|table|raft:c|flags|0|key|elsewhere||")
	c.want("status|0||")
}

// TestCache_DeletionOfDistantRejection ensures that the write deadline of a cache does not turn the rejection of a distant relay into
// "not found", and that it still applies if the answer is already known.
func TestCache_DeletionOfDistantRejection(t *testing.T) {
	const writeDeadline = time.Minute
	outlastsCh := make(chan bool, 1)
	h := serve(t, proxy.Config{
		WriteTimeout: time.Hour,
		Caches:       proxy.NewCacheBuffer(nil, proxy.DefaultCacheBufferBytes),
		CachePeers: peersFunc(func(ctx context.Context, _ string, _ []byte) bool {
			deadline, _ := ctx.Deadline()
			outlastsCh <- time.Until(deadline) > writeDeadline
			return true
		}),
	}, nil)
	h.tables.set("c", table{kind: dict.Fixed, entries: map[string]string{"valid": "0:0:17:250 ok"}, within: writeDeadline})
	c := h.dial()
	for key, want := range map[string]bool{"valid": false, "distant": true} {
		c.send("request|delete|table|raft:c|flags|0|key|" + key + "||")
		c.want("status|0||")
		if got := <-outlastsCh; got != want {
			t.Errorf("%s: waits beyond the write deadline: %v, want %v", key, got, want)
		}
	}
}

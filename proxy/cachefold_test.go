package proxy_test

import (
	"testing"

	"postraft/proxy"
)

// TestCache_DeletionFoldsKey ensures that "postmap -d" deletes the same key from the buffer as from the raft table, however the operator
// spells it. The flags 16384 are DICT_FLAG_FOLD_FIX.
func TestCache_DeletionFoldsKey(t *testing.T) {
	h := serve(t, proxy.Config{Caches: proxy.NewCacheBuffer(nil, proxy.DefaultCacheBufferBytes)}, nil)
	h.tables.set("c", table{entries: map[string]string{"ann@example.com": "0:0:16:250 ok"}})
	c := h.dial()
	c.send("request|update|table|raft:c|flags|65920|key|ann@example.com|value|0:0:17:250 ok||")
	c.want("status|0||")

	c.send("request|delete|table|raft:c|flags|16384|key|Ann@Example.com||")
	c.want("status|0||")
	c.send("request|lookup|table|raft:c|flags|65920|key|ann@example.com||")
	c.want("status|1|value|||")
}

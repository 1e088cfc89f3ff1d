package proxy_test

// verify(8) and postscreen(8) get OK for a write before it is committed, and are recognized by one flag, DICT_FLAG_OPEN_LOCK. postmap(1)
// shares other flags with them, but its OK must mean that the write is committed. In these tests, the table "c" fails all writes, as it
// does without a quorum. A bar stands for the NUL that ends each name and value of the protocol, and the status 2 is RETRY.

import (
	"fmt"
	"testing"
)

// TestCache_PostmapWithoutQuorum ensures that postmap(1) gets RETRY. Its flags are those in testdata/captures.
func TestCache_PostmapWithoutQuorum(t *testing.T) {
	for name, test := range map[string]struct {
		request string
		want    string
	}{
		"3.7 postmap -d": {
			request: "request|delete|table|raft:c|flags|524353|key|k||",
			want:    "status|2||",
		},
		"3.11 postmap -d": {
			request: "request|delete|table|raft:c|instance_flags|540737|flags|1589341|key|k||",
			want:    "status|2|flags|1589597||",
		},
		"3.11 postmap -i": {
			request: "request|update|table|raft:c|instance_flags|540673|flags|1589277|key|k|value|v||",
			want:    "status|2|flags|1589661||",
		},
		"3.11 postmap -i after its first entry": {
			request: "request|update|table|raft:c|instance_flags|540673|flags|1589657|key|k|value|v||",
			want:    "status|2|flags|1589657||",
		},
		"3.11 postmap -i -r": {
			request: "request|update|table|raft:c|instance_flags|540800|flags|1589405|key|k|value|v||",
			want:    "status|2|flags|1589661||",
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, _ := serveCache(t, nil)
			for range 2 { // The second request finds the table open, and so can take the path of the event loop.
				c.send(test.request)
				c.want(test.want)
			}
		})
	}
}

// TestCache_NoOtherFlag ensures that no other flag makes the buffer answer, whatever a future postmap(1) may send.
func TestCache_NoOtherFlag(t *testing.T) {
	const openLockBit = 16
	c, _ := serveCache(t, nil)
	for bit := range 31 {
		if bit == openLockBit {
			continue
		}
		t.Logf("sending the flag 1<<%d", bit)
		c.send(fmt.Sprintf("request|update|table|raft:c|flags|%d|key|k|value|v||", 1<<bit))
		c.want("status|2||")
	}
}

package proxy

// A health check is a lookup that tests whether the SQL or LDAP server of a table works. It goes through the stock service, Postfix's own
// proxymap(8), so it needs no password, and the front end can make one without the agent. Postfix answers some keys without contacting
// the server, so the table's fallback copy supplies a suitable one.

import (
	"context"
	"time"

	"postraft/dict"
)

// A healthCheck does not refer to the connection that has made it, and so may outlive it.
type healthCheck struct {
	stock   Passthrough
	request []byte
}

// newHealthCheck returns the health check of a table. ok is false if the table's copy cannot answer. There is then no point in giving up
// on the server.
func (c *conn) newHealthCheck(t copiedTable) (check healthCheck, ok bool) {
	tables, err := c.s.cfg.Fallbacks.State(t.copy.Table)
	if err != nil {
		return healthCheck{}, false
	}
	key := t.copy.State(tables).ControlKey
	if key == "" || t.copy.IsDistrusted {
		return healthCheck{}, false
	}
	return healthCheck{stock: c.svc.Passthrough, request: c.req.encodeSimilarLookup(t.name, key)}, true
}

// encodeSimilarLookup returns a lookup with the protocol version and the flags of r. The stock service then uses the table that it has
// opened for r, instead of opening it again with other flags.
func (r *request) encodeSimilarLookup(table, key string) []byte {
	encoded := appendBytes(nil, "request", []byte("lookup"))
	encoded = appendBytes(encoded, "table", []byte(table))
	if r.postfix311 { // Postfix 3.11 has added this attribute.
		encoded = appendUint(encoded, "instance_flags", uint32(r.instanceFlags))
	}
	// Without the flag Fixed, the stock service might skip the lookup.
	encoded = appendUint(encoded, "flags", uint32(r.flags|r.instanceFlags|dict.Fixed))
	encoded = appendBytes(encoded, "key", []byte(key))
	return appendEnd(encoded)
}

// passes reports whether the server answers before ctx ends.
func (h healthCheck) passes(ctx context.Context) bool {
	// A pooled connection may lead to a process that is waiting for a slow query.
	reply, err := forwardOnNewConn(ctx, h.stock, nil, h.request)
	return err == nil && parseStockReply(reply).isAnswer()
}

// doesNotHang reports whether the server answers before ctx ends, or at least fails at once.
func (h healthCheck) doesNotHang(ctx context.Context) bool {
	start := time.Now()
	if h.passes(ctx) {
		return true
	}
	return ctx.Err() == nil && time.Since(start) < slowLookup
}

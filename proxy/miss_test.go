package proxy_test

import (
	"context"
	"testing"

	"postraft/dict/stale"
	"postraft/proxy"
)

// deferCatchAll is a proxy.MissChecker that objects to the miss of a catch-all.
type deferCatchAll struct{}

func (deferCatchAll) CheckMiss(_ string, miss stale.Miss) error {
	if miss.Key[0] == '@' {
		return stale.ErrUnknownRecipient
	}
	return nil
}

// TestServer_Misses ensures that a MissChecker can defer a miss in a table of any type, and leaves hits alone.
func TestServer_Misses(t *testing.T) {
	h := serve(t, proxy.Config{Misses: deferCatchAll{}}, func(svc *proxy.Service) {
		withPassthrough(func(context.Context) (string, error) { return "status|1|value|||", nil })(svc)
		svc.Deferred = func() { t.Error("an unknown recipient was taken for a reason to reload Postfix") }
	})
	h.tables.set("t", table{entries: map[string]string{"@known": "1"}})
	c := h.dial()
	for _, name := range []string{"raft:t", "unix:passwd.byname"} {
		c.send("request|lookup|table|" + name + "|flags|0|key|user||")
		c.want("status|1|value|||")
		c.send("request|lookup|table|" + name + "|flags|0|key|@other||")
		c.want("status|2|value|||")
	}
	c.send("request|lookup|table|raft:t|flags|0|key|@known||")
	c.want("status|0|value|1||")
}

package proxy_test

import (
	"fmt"
	"testing"

	"postraft/dict"
	"postraft/dict/stale"
	"postraft/proxy"
)

// missesOneDomain is a proxy.DomainChecker that is in doubt about one recipient, and a proxy.MissChecker that defers every miss.
type missesOneDomain struct{}

func (missesOneDomain) MayHaveMissedDomain(_ string, recipient []byte, _ stale.DomainServers) bool {
	return string(recipient) == "a@new.test"
}

func (missesOneDomain) CheckMiss(string, stale.Miss) error {
	return dict.ErrRetry
}

// TestServer_DeferLookup ensures that the defer lookup is a pattern table that needs no approval and no raft table, and never fails.
func TestServer_DeferLookup(t *testing.T) {
	h := serve(t, proxy.Config{Domains: missesOneDomain{}, Misses: missesOneDomain{}}, func(svc *proxy.Service) {
		svc.Approve(proxy.ParseApproval())
	})
	c := h.dial()
	c.send("request|open|table|raft:postraft.defer|flags|64||")
	c.want(fmt.Sprintf("status|0|flags|%d||", 64|dict.Pattern))
	for recipient, want := range map[string]string{
		"a@new.test":    "status|0|value|" + stale.DeferAction + "||",
		"a@far.test":    "status|1|value|||",
		"\xff@far.test": "status|1|value|||",
	} {
		c.send("request|lookup|table|raft:postraft.defer|flags|64|key|" + recipient + "||")
		c.want(want)
	}
}
